package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

// startSites starts a single node with an HTTP site for each body, and returns the sites' addresses.
func startSites(b *testing.B, bodies ...string) (*process, []string) {
	b.Helper()
	addr, sites := ports.Free(b), freeAddresses(b, len(bodies))
	config := fmt.Sprintf(caddyfile, "", addr, "")
	for i, body := range bodies {
		config += fmt.Sprintf("http://%s {\nbind 127.0.0.1\n%s\n}\n", sites[i], body)
	}
	return startCaddy(b, addr, config), sites
}

// addRatios adds the rate and the CPU time of both sides, and their ratios.
func (f figures) addRatios(results []round, base, unit string) {
	for _, r := range results {
		f.add(unit+"s/s", r.server.rate())
		f.add(base+"-"+unit+"s/s", r.base.rate())
		f.add("rate-ratio", r.server.rate()/r.base.rate())
		f.add("server-µs/"+unit, r.server.cpuPerUnit())
		f.add(base+"-µs/"+unit, r.base.cpuPerUnit())
		f.add("cpu-ratio", r.server.cpuPerUnit()/r.base.cpuPerUnit())
	}
}

func getOwnPath(c *httpConn) (int, error) {
	_, err := c.ask(http.MethodGet, "/"+c.key, "", http.StatusOK)
	return 1, err
}

// BenchmarkHTTPDirective compares reverse_proxy behind a free lock with reverse_proxy alone, in one
// process. The back end is another Caddy that only responds. rate-ratio should be at least 0.9.
func BenchmarkHTTPDirective(b *testing.B) {
	for _, kind := range []struct{ name, directive string }{
		{"semaphore", "lock gpu {\nlimit 1000\n}"},
		{"own-keys", "lock user/{path.0}"},
	} {
		b.Run(kind.name, func(b *testing.B) {
			_, backEnd := startSites(b, "respond ok")
			proxy := fmt.Sprintf("reverse_proxy %s {\ntransport http {\nkeepalive_idle_conns_per_host %d\n}\n}", backEnd[0], 2*httpConns)
			server, sites := startSites(b, proxy, kind.directive+"\n"+proxy)
			bare, locked := httpLoad(b, server.pid(), sites[0], httpConns, getOwnPath), httpLoad(b, server.pid(), sites[1], httpConns, getOwnPath)
			f := figures{}
			for b.Loop() {
				f.addRatios(alternate(bare, locked), "proxy", "request")
			}
			f.report(b)
		})
	}
}

// apiPair acquires and releases a free key through lock_api.
func apiPair(c *httpConn) (int, error) {
	response, err := c.ask(http.MethodPost, "/"+c.key+"?lease=60s", "", http.StatusOK)
	if err == nil {
		_, err = c.ask(http.MethodDelete, "/"+c.key+"?token="+response.Header.Get("Fencing-Token"), "", http.StatusNoContent)
	}
	return 1, err
}

// BenchmarkHTTPAPI compares the requests of lock_api, half acquires and half releases, with those of
// respond in the same process. rate-ratio should be at least 0.6.
func BenchmarkHTTPAPI(b *testing.B) {
	server, sites := startSites(b, "respond ok", "lock_api")
	respond := httpLoad(b, server.pid(), sites[0], httpConns, getOwnPath)
	api := httpLoad(b, server.pid(), sites[1], httpConns, func(c *httpConn) (int, error) {
		_, err := apiPair(c)
		return 2, err
	})
	f := figures{}
	for b.Loop() {
		f.addRatios(alternate(respond, api), "respond", "request")
	}
	f.report(b)
}

// BenchmarkHTTPEtcd compares the pairs of lock_api with those of etcd's lock service through its JSON
// gateway. Both are single nodes with their default durability: etcd syncs each write to the disk, and
// the journal does not. rate-ratio should be at least 10.
func BenchmarkHTTPEtcd(b *testing.B) {
	pid, addr := startEtcd(b)
	server, sites := startSites(b, "lock_api")
	for _, conns := range []int{1, httpConns} {
		b.Run(fmt.Sprint("conns=", conns), func(b *testing.B) {
			etcd, api := httpLoad(b, pid, addr, conns, etcdPair), httpLoad(b, server.pid(), sites[0], conns, apiPair)
			f := figures{}
			for b.Loop() {
				f.addRatios(alternate(etcd, api), "etcd", "pair")
			}
			f.report(b)
		})
	}
}

func startEtcd(b *testing.B) (pid int, addr string) {
	if _, err := exec.LookPath("etcd"); err != nil {
		b.Skip("NOT CHECKED: etcd is not installed")
	}
	addrs := freeAddresses(b, 2)
	clients, peers := "http://"+addrs[0], "http://"+addrs[1]
	etcd := exec.CommandContext(b.Context(), "etcd", "--data-dir", filepath.Join(b.TempDir(), "etcd"), "--log-level", "error",
		"--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	check(b, etcd.Start())
	b.Cleanup(func() { _ = etcd.Wait() })
	return etcd.Process.Pid, addrs[0]
}

// etcdPair locks and unlocks a free key. Each connection takes one lease for all its pairs.
func etcdPair(c *httpConn) (int, error) {
	var answer struct {
		ID, Key string
	}
	post := func(path string, request map[string]any) error {
		body, _ := json.Marshal(request)
		if _, err := c.ask(http.MethodPost, path, string(body), http.StatusOK); err != nil {
			return err
		}
		return json.Unmarshal(c.body.Bytes(), &answer)
	}
	if c.lease == "" {
		if err := post("/v3/lease/grant", map[string]any{"TTL": lease.Seconds()}); err != nil {
			return 0, err
		}
		c.lease = answer.ID
	}
	if err := post("/v3/lock/lock", map[string]any{"name": []byte(c.key), "lease": c.lease}); err != nil {
		return 0, err
	}
	return 1, post("/v3/lock/unlock", map[string]any{"key": answer.Key})
}

// BenchmarkHTTPWaiting measures the CPU time and the memory of requests that wait for one key, each on
// its own connection. The memory includes what Caddy needs for any request. The baseline is an idle
// server.
func BenchmarkHTTPWaiting(b *testing.B) {
	for _, kind := range []struct{ name, site, target string }{
		{"lock", "lock k {\nwait 1h\n}\nrespond ok", "/"},
		{"lock_api", "lock_api", "/k?lease=60s&wait=1h"},
	} {
		b.Run(kind.name, func(b *testing.B) {
			f := figures{}
			for b.Loop() {
				measureWaiting(b, f, kind.site, kind.target)
			}
			f.report(b)
		})
	}
}

func measureWaiting(b *testing.B, f figures, site, target string) {
	server, sites := startSites(b, site)
	holder := dialLineConns(b, server.addr, 1)[0]
	check(b, holder.expect("A 3600 0 k", "A "))
	idle, sleep := server.collect(b), func() { time.Sleep(*window) }
	f.add("idle-cpu-ms/s", cpuShare(b, server, sleep))
	for i := range *waitingRequests {
		conn := dialHTTP(b, sites[0], i)
		defer conn.Close()
		check(b, conn.send(http.MethodPost, target, ""))
	}
	allWait := func() error {
		reply, err := holder.ask("Q k")
		if err == nil && !strings.HasSuffix(reply, fmt.Sprintf(" %d k", *waitingRequests)) {
			err = fmt.Errorf("got %q, want %d waiters", reply, *waitingRequests)
		}
		return err
	}
	clustertest.Eventually(b, allWait)
	full, count := server.collect(b), float64(*waitingRequests)
	f.add("cpu-ms/s", cpuShare(b, server, sleep))
	check(b, allWait())
	f.add("B/request", float64(full.rss-idle.rss)/count)
	f.add("heap-B/request", float64(full.heap-idle.heap)/count)
	f.add("goroutines/request", float64(full.goroutines-idle.goroutines)/count)
	f.add("requests", count)
}
