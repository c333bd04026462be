package client_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// askForOthers has a node ask for another connection in place of each that is open, and
// returns those.
func (w *world) askForOthers(addr string) (old []*session) {
	w.locked(func() {
		for s := range w.nodes[addr].sessions {
			old = append(old, s)
			s.say(fmt.Sprintf("M - %d", w.generation))
		}
	})
	synctest.Wait()
	return old
}

// TestAConnectionIsReplacedWithoutAGap: it is used until the other one is up, and ends
// after its last answer.
func TestAConnectionIsReplacedWithoutAGap(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string][]string{"one address": {nodeA}, "two addresses": {nodeA, nodeB}} {
		t.Run(name, func(t *testing.T) {
			play(t, nodes, func(t *testing.T, w *world) {
				c := w.client(nodes, client.WithUnavailableAfter(0))
				held := w.acquire(c, "mine")
				w.hold("k", time.Hour)
				waits := w.acquireLater(t.Context(), c, "k")
				w.set(nodeA, hangs)
				old := w.askForOthers(nodeA)
				for range 20 {
					start := time.Now()
					w.release(w.acquire(c, "other"))
					if took := time.Since(start); took != 0 {
						t.Fatalf("a pair takes %s", took)
					}
				}
				w.set(nodeA, accepts)
				time.Sleep(30 * time.Second)
				w.release(w.acquire(c, "other"))
				requests := w.requests(wire.OpRelease)
				last := requests[len(requests)-1].s
				for _, s := range old {
					if s == last {
						t.Error("the old connection is still used")
					}
					_ = s.link.server.Close()
				}
				pending(t, waits)
				w.let("k")
				w.release(w.granted(waits))
				if held.Err() != nil {
					t.Errorf("the lock held ended: %v", held.Err())
				}
				w.release(held)
				if n := len(w.open(nodeA)); n != len(old) {
					t.Errorf("%d connections, want %d", n, len(old))
				}
			})
		})
	}
}

// TestTheAccessTokenIsSentOnEveryConnection, and one that is not known is an error that
// says so.
func TestTheAccessTokenIsSentOnEveryConnection(t *testing.T) {
	t.Parallel()
	const known = "the-access-token-of-this-test"
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.locked(func() {
			n := w.nodes[nodeA]
			n.greeting = func(_ *session, r *wire.Request) (string, bool) {
				if string(r.AccessToken) != known {
					return "E H denied -", true
				}
				return line(n.helloReply(r)), true
			}
		})
		for _, text := range []string{known, known + "\r\n", "LOCK_ACCESS_TOKEN=\"" + known + "\"\n"} {
			w.release(w.acquire(w.client([]string{nodeA}, client.WithAccessToken(text)), "k"))
		}
		for _, opts := range [][]client.Option{nil, {client.WithAccessToken("another-" + known)}} {
			_, err := w.client([]string{nodeA}, opts...).Acquire(t.Context(), "k")
			matches(t, err, client.ErrUnavailable, client.ErrRefused, wire.CodeDenied)
			if err == nil || !strings.Contains(err.Error(), "access token") || strings.Contains(err.Error(), known) {
				t.Errorf("the error is %v", err)
			}
		}
	})
	for _, bad := range []string{"", "short", "with-a-space in-it-is-no-access-token", strings.Repeat("x", 257)} {
		if _, err := newClient(t, []string{nodeA}, client.WithAccessToken(bad)); err == nil || bad != "" && strings.Contains(err.Error(), bad) {
			t.Errorf("the access token %q: %v", bad, err)
		}
	}
}
