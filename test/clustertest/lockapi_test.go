package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// apiCluster is a cluster whose nodes all have lock_api.
type apiCluster struct {
	*Cluster
	sites map[*Node]string
}

func startAPICluster(t *testing.T, mode string) apiCluster {
	c := apiCluster{sites: make(map[*Node]string)}
	c.Cluster = Start(t, Config{Options: "reconnect_grace 1m\nreplication " + mode, Configure: func(n *Node, base string) string {
		c.sites[n] = ports.Free(t)
		return base + fmt.Sprintf("http://%s {\nbind 127.0.0.1\nlock_api\n}\n", c.sites[n])
	}})
	c.AwaitReplication(mode)
	for _, n := range c.Nodes {
		poll.UntilNil(t, func() error {
			if status, _ := c.send(t.Context(), n, http.MethodGet, "", ""); status != http.StatusOK {
				return fmt.Errorf("%s answers with the status %d", n.Addr, status)
			}
			return nil
		})
	}
	return c
}

// send returns the status and the token of a request for the key "k".
func (c apiCluster) send(ctx context.Context, n *Node, method, query, idempotencyKey string) (status int, token string) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+c.sites[n]+"/k?"+query, nil)
	if err != nil {
		c.tb.Error(err)
		return 0, ""
	}
	if idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", idempotencyKey)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	return response.StatusCode, response.Header.Get("Fencing-Token")
}

func (c apiCluster) expect(n *Node, method, query, idempotencyKey string, want int) (token string) {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(c.tb.Context(), Timeout)
	defer cancel()
	status, token := c.send(ctx, n, method, query, idempotencyKey)
	if status != want {
		c.tb.Errorf("%s %s at %s: got the status %d, want %d", method, query, n.Addr, status, want)
	}
	return token
}

func TestProcessIdempotencyKeyWorksAcrossNodesAndAFailover(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, mode := range effort.Of([]string{"sync"}, []string{"sync", "quorum"}) {
		t.Run(mode, func(t *testing.T) {
			c := startAPICluster(t, mode)
			active, standbys := c.Nodes[0], c.Nodes[1:]
			const acquire = "lease=5m&wait=5m"
			token := c.expect(standbys[0], http.MethodPost, acquire, "holder", http.StatusOK)
			wantSameToken := func() {
				for _, n := range c.Running() {
					if got := c.expect(n, http.MethodPost, acquire, "holder", http.StatusOK); got != token {
						t.Errorf("a repetition at %s got the token %s, want %s", n.Addr, got, token)
					}
				}
			}
			wantSameToken()

			// The first waiter loses its node and repeats its request. The second has no key, and stays.
			var requests sync.WaitGroup
			t.Cleanup(requests.Wait)
			requests.Go(func() { c.send(t.Context(), active, http.MethodPost, acquire, "first") })
			awaitKey(t, c.Active, "k", 1, 1)
			requests.Go(func() { c.expect(standbys[1], http.MethodPost, acquire, "", http.StatusOK) })
			awaitKey(t, c.Active, "k", 1, 2)
			c.expect(active, http.MethodPatch, "lease=5m&token="+token, "", http.StatusOK) // The standbys have the queue.
			active.Kill()
			first := make(chan string, 1)
			requests.Go(func() { first <- c.expect(standbys[1], http.MethodPost, acquire, "first", http.StatusOK) })
			wantSameToken()
			awaitKey(t, c.Active, "k", 1, 2)

			c.expect(standbys[1], http.MethodDelete, "token="+token, "", http.StatusNoContent)
			c.expect(standbys[0], http.MethodDelete, "token="+<-first, "", http.StatusNoContent)
			requests.Wait()
			awaitKey(t, c.Active, "k", 1, 0)
		})
	}
}

func TestProcessExitEndsAPIWaitersAndKeepsTheLock(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	n := newNode(t, "single")
	c := apiCluster{&Cluster{tb: t}, map[*Node]string{n: ports.Free(t)}}
	config := fmt.Sprintf("{\nadmin %s\npersist_config off\nlock {\nreconnect_grace 1m\n}\n}\nhttp://%s {\nbind 127.0.0.1\nlock_api\n}\n", n.Admin(), c.sites[n])
	n.Write(config)
	start := func() {
		n.Start()
		poll.UntilNil(t, func() error {
			if status, _ := c.send(t.Context(), n, http.MethodGet, "", ""); status != http.StatusOK {
				return fmt.Errorf("got the status %d", status)
			}
			return nil
		})
	}
	var requests sync.WaitGroup
	t.Cleanup(requests.Wait)
	node := func() *Node { return n }
	const acquire = "lease=5m&wait=forever"
	start()
	token := c.expect(n, http.MethodPost, acquire, "", http.StatusOK)
	requests.Go(func() { c.expect(n, http.MethodPost, acquire, "first", http.StatusServiceUnavailable) })
	awaitKey(t, node, "k", 1, 1)
	n.load(config + "http://" + ports.Free(t) + " {\nbind 127.0.0.1\n}\n") // The waiter belongs to an earlier configuration.
	n.Stop()
	requests.Wait()

	start()
	c.expect(n, http.MethodDelete, "token="+token, "", http.StatusNoContent)
	c.expect(n, http.MethodPost, "", "", http.StatusConflict) // The free key awaits the waiter.
	c.expect(n, http.MethodPost, acquire, "first", http.StatusOK)
}
