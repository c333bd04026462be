package docs

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestFleetExampleSendsNoRequestToABusyModelServer(t *testing.T) {
	t.Parallel()
	const proxies, models, requests = 3, 3, 30
	var working atomic.Int32
	answer := make(chan struct{})
	addresses := []string{"llm-d:8000", ports.Free(t)} // This one is down.
	for _, name := range []string{"llm-a:8000", "llm-b:8000", "llm-c:8000"} {
		var busy atomic.Bool
		model := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/health" {
				return
			}
			if busy.Swap(true) {
				t.Errorf("%s got a request while it was busy", name)
			}
			defer busy.Store(false)

			working.Add(1)
			select {
			case <-answer:
			case <-t.Context().Done():
			}
		}))
		t.Cleanup(model.Close)
		addresses = append(addresses, name, model.Listener.Addr().String())
	}

	cluster := newTrial(t)
	cluster.setUp("init --team billing", ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset))
	cluster.repeat(asTeam("billing", "caddylock ping --ready"))
	envfile := strings.TrimSpace(cluster.run(`echo "$DIR/teams/billing/client.env"`))
	config := readFile(t, repository, "docs/examples/model-fleet.caddyfile")
	config = strings.NewReplacer(addresses...).Replace(config)
	var sites []string
	for range proxies {
		proxy, site := newReader(t), "http://"+ports.Free(t)
		proxy.save("model-fleet.caddyfile", strings.Replace(config, "llm.example.com {", site+" {\n\tbind 127.0.0.1", 1))
		proxy.run("unset LOCK_ADDR; caddy start --config model-fleet.caddyfile --envfile '" + envfile + "'")
		sites = append(sites, site)
	}

	var callers sync.WaitGroup
	defer callers.Wait()
	defer close(answer)
	for i := range requests {
		callers.Go(func() {
			if err := prompt(t.Context(), sites[i%proxies]); err != nil {
				t.Error(err)
			}
		})
	}
	for left := int32(requests); left > 0; left-- {
		poll.Until(t, "no model server idles while requests wait", func() bool { return working.Load() == min(models, left) })
		if left == requests {
			wantHealthy(t, sites[0])
		}
		working.Add(-1)
		answer <- struct{}{}
	}
}

// wantHealthy checks that a site answers a health check, although all its slots are in use.
func wantHealthy(t *testing.T, site string) {
	t.Helper()
	response, err := http.Get(site + "/health")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("the health check got %s, want 200", response.Status)
	}
}
