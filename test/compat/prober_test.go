package compat

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

// accessToken authenticates the identity "known".
const accessToken = "compat-compat-compat-compat"

// options configures the cluster under test. The waiters of seedLocks send no pings, and must outlast
// a slow run.
var options = fmt.Sprintf(`client_timeout 10m
access {
	allow acquire *
	allow query *
	client known {
		token_sha256 %x
		allow acquire *
		allow query *
	}
}`, sha256.Sum256([]byte(accessToken)))

// prober exercises every interface of a two-node cluster and records the features that it finds.
type prober struct {
	t       *testing.T
	found   features
	active  *clustertest.Node
	standby *clustertest.Node
	// site is the address of the first node's status page.
	site string
}

// probe starts a cluster and exercises everything except the event stream.
func probe(t *testing.T) *prober {
	p := &prober{t: t, found: make(features), site: ports.Free(t)}
	cluster := clustertest.Start(t, clustertest.Config{Size: 2, Options: options, Configure: p.addSite})
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	p.active = cluster.Active()
	p.standby = cluster.Others(p.active)[0]
	p.found.addHelp(func(args ...string) string {
		out, _ := p.active.Command(args...).CombinedOutput()
		return string(out)
	}, "lock")
	p.modules()
	p.protocol()
	seedLocks(t, p.active)
	p.commands()
	p.exitCodes()
	p.routes()
	return p
}

// addSite adds the status page to the configuration of the first node.
func (p *prober) addSite(n *clustertest.Node, base string) string {
	if p.active != nil {
		return base
	}
	p.active = n
	return fmt.Sprintf("%s\nhttp://%s {\n\tlock_status {\n\t\tforce_release\n\t}\n}\n", base, p.site)
}

func (p *prober) modules() {
	out, err := p.active.Command("list-modules").Output()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, module := range regexp.MustCompile(`(?m)^(\S+\.)?lock(_\w+)?$`).FindAllString(string(out), -1) {
		p.found.add("module %s", module)
	}
}

// lineConn is a raw protocol connection.
type lineConn struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (p *prober) dial() *lineConn { return dial(p.t, p.active) }

func dial(t *testing.T, n *clustertest.Node) *lineConn {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(clustertest.Timeout))
	return &lineConn{t, conn, bufio.NewReader(conn)}
}

func (c *lineConn) send(line string) {
	if _, err := fmt.Fprintf(c.conn, "%s\n", line); err != nil {
		c.t.Fatal(err)
	}
}

func (c *lineConn) ask(line string) string {
	c.send(line)
	reply, err := c.in.ReadString('\n')
	if err != nil {
		c.t.Fatalf("reply to %s: got %q, %v", line, reply, err)
	}
	return strings.TrimSuffix(reply, "\n")
}

// varying matches tokens and durations, which differ between runs.
var varying = regexp.MustCompile(`\b[0-9]{10,}\b|\b[0-9]+\.[0-9]+\b`)

// protocol sends every operation and provokes most error codes. TOKEN stands for the latest token.
func (p *prober) protocol() {
	for _, conversation := range [][]string{
		{
			"P", "A 30 0 free", "K TOKEN 30 free", "Q free", "A 30 try free", "A#3 30 0.01 free", "R 1 free", "R TOKEN free", "R TOKEN free",
			"Q free", "A 0 0 k", "A 30 -1 k", "A 30 0 ", "C 1 k", "X 1",
		},
		{"H compat.......... 1", "A#7 30 0 free", "C 7 free", "A#8 30 0 free", "R#9 TOKEN free", "Q#10 free", "P#11"},
		{"H compat.......... 1", "A 30 0 free", "H compat.......... 3", "X 2", "K 1 30 free", "R 1 free"},
		{"H compat.......... 4 " + accessToken},
		{"H compat.......... 5 not-known-not-known-not-known"},
	} {
		c, token := p.dial(), ""
		for _, line := range conversation {
			reply := c.ask(strings.Replace(line, "TOKEN", token, 1))
			if fields := strings.Fields(reply); reply[0] == 'A' {
				token = fields[1]
			}
			reply = varying.ReplaceAllString(reply, "…")
			p.found.add("protocol %s | %s", line, strings.Replace(reply, "Q … 30 ", "Q … … ", 1))
		}
	}
	if reply := p.dial().ask("nonsense"); strings.HasPrefix(reply, "E malformed ") {
		p.found.add("protocol nonsense | E malformed")
	}
}

// seedLocks acquires the key "held" as a known identity and queues two waiters for it. It also
// acquires a key that is not valid UTF-8.
func seedLocks(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter, plain := dial(t, n), dial(t, n), dial(t, n)
	holder.ask("H holder.......... 1 " + accessToken)
	holder.ask("A#1 600 0 held")
	holder.ask("A#2 600 0 \xff")
	waiter.ask("H waiter.......... 1")
	waiter.send("A#1 600 2000000000 held") // The recorded wait must last for years.
	plain.send("A 600 0 held")
	clustertest.Eventually(t, func() error {
		if status := dial(t, n).ask("Q held"); !strings.HasSuffix(status, " 2 held") {
			return fmt.Errorf("got %q, want two waiters", status)
		}
		return nil
	})
}

// commands records the JSON output of the commands, and the environment that run sets.
func (p *prober) commands() {
	for name, args := range map[string]string{
		"acquire": "acquire free --lease 1ms", "query": "query held", "bench": "bench --workload 1x1 --duration 10ms",
		"status": "status", "ls": "ls", "show": "show held",
	} {
		cmd := p.lock(args + " --json")
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			p.t.Fatalf("%v: %v\n%s", cmd.Args, err, &stderr)
		}
		for line := range strings.Lines(string(out)) {
			p.found.addJSON(p.t, "caddy lock "+name+" --json:", line)
		}
	}
	out, err := p.lock("run free --try -- env").Output()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, variable := range regexp.MustCompile(`(?m)^LOCK_(KEY|TOKEN)=`).FindAllString(string(out), -1) {
		p.found.add("caddy lock run gives its command %s", variable)
	}
}

// lock returns a "caddy lock" command that talks to the active node.
func (p *prober) lock(args string) *exec.Cmd {
	fields := append([]string{"lock"}, strings.Fields(args)...)
	if slices.Contains([]string{"status", "ls", "show", "force-release"}, fields[1]) {
		fields = append(fields, "--address", p.active.Admin())
	}
	cmd := p.active.Command(fields...)
	cmd.Env = append(cmd.Env, "LOCK_ADDR="+p.active.Addr)
	return cmd
}

func (p *prober) exitCodes() {
	plain := p.t.TempDir() + "/plain"
	if err := os.WriteFile(plain, nil, 0o600); err != nil {
		p.t.Fatal(err)
	}
	for _, args := range []string{
		"query", "run held --try -- true", "run held --wait 1ms -- true", "acquire held --try", "acquire free --lease 9999h",
		"release free 1", "keep free 1", "release held 1", "run free -- /does/not/exist", "run free -- " + plain, "run free -- false",
		"ping", "ping --ready", "query free --unavailable-after 1ms --addr unix//does/not/exist",
	} {
		p.found.add("caddy lock %s: exit code %d", strings.Replace(args, plain, "FILE", 1), p.exitCode(p.lock(args)))
	}
	// An invalid value changes the exit code, which shows that the variable is read.
	for _, variable := range []string{
		"LOCK_ADDR=:::", "LOCK_ACCESS_TOKEN=short", "LOCK_TLS=perhaps", "LOCK_TLS_CA=/does/not/exist",
		"LOCK_TLS_CERT=/does/not/exist", "LOCK_TLS_KEY=/does/not/exist", "LOCK_TLS_SERVER_NAME=elsewhere",
	} {
		cmd := p.lock("query free --unavailable-after 1ms")
		cmd.Env = append(cmd.Env, variable)
		p.found.add("%s caddy lock query free: exit code %d", variable, p.exitCode(cmd))
	}
}

func (p *prober) exitCode(cmd *exec.Cmd) int {
	err := cmd.Run()
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		p.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode()
}

// routes records the responses of the admin API and the status page. It ends with a handoff.
func (p *prober) routes() {
	p.readOnlyRoutes()
	p.page()
	holder := strings.Fields(p.dial().ask("Q held"))
	p.request(p.active, http.MethodDelete, "/lock/keys/held?token=", holder[1])
	p.request(p.active, http.MethodPost, "/lock/handoff?for=1m&to=", p.standby.Addr)
	p.active, p.standby = p.standby, p.active
}

// readOnlyRoutes records the GET routes and the metrics. Some fields appear only after a while.
func (p *prober) readOnlyRoutes() {
	for _, n := range []*clustertest.Node{p.active, p.standby} {
		for _, route := range []string{
			"/lock/status", "/lock/keys", "/lock/keys?prefix=he&limit=1&held=true&waiting=true", "/lock/keys?limit=1",
			"/lock/keys/held", "/lock/keys/?key=held", "/lock/contended", "/lock/contended?limit=1",
		} {
			p.request(n, http.MethodGet, route, "")
		}
		metrics, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, "/metrics", "")
		if err != nil {
			p.t.Fatal(err)
		}
		p.found.addMetrics(metrics)
	}
}

// page records the responses of the status page.
func (p *prober) page() {
	for _, route := range []string{"/", "/status", "/keys", "/keys/held", "/contended"} {
		response, err := http.Get("http://" + p.site + route)
		if err != nil {
			p.t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			p.t.Errorf("the status page answers %s with %s (%v): %s", route, response.Status, err, text)
		}
		if route != "/" {
			p.found.addJSON(p.t, "status page GET "+route, string(text))
		}
	}
}

// request records the fields of the response to route+value. It leaves value out of the record,
// because value differs between runs.
func (p *prober) request(n *clustertest.Node, method, route, value string) {
	answer, err := n.AdminRequest(clustertest.Timeout, method, route+value, "")
	if err != nil {
		p.t.Fatal(err)
	}
	p.found.addJSON(p.t, method+" "+route, answer)
}

// events records the fields of the event stream while locks are granted, released, expired and
// released by force.
func (p *prober) events() {
	const pause = 10 * time.Millisecond // avoids a busy loop
	const route = "/lock/events?prefix=event&kinds=granted,released,expired,forced,role,notable"
	c, waiter := p.dial(), p.dial()
	seen := make(chan string)
	go func() {
		text, _ := p.active.AdminRequest(time.Second, http.MethodGet, route, "")
		seen <- text
	}()
	for {
		select {
		case text := <-seen:
			for _, event := range regexp.MustCompile(`(?m)^data: .*"event":"(\w+)".*$`).FindAllStringSubmatch(text, -1) {
				p.found.add("GET %s", route)
				p.found.addJSON(p.t, "GET /lock/events "+event[1], strings.TrimPrefix(event[0], "data: "))
			}
			return
		default:
		}
		time.Sleep(pause)
		token := strings.Fields(c.ask("A 600 0 event/1"))[1]
		c.ask("R " + token + " event/1")
		c.ask("A 0.001 0 event/2")
		token = strings.Fields(waiter.ask("A 600 0 event/2"))[1]
		p.request(p.active, http.MethodDelete, "/lock/keys/event%2F2?token=", token)
	}
}
