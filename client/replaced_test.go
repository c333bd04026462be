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

// requestReplacements makes a node ask for a replacement of each open connection. It returns the
// old sessions.
func (fx *fixture) requestReplacements(addr string) (old []*session) {
	fx.locked(func() {
		for s := range fx.nodes[addr].sessions {
			old = append(old, s)
			s.send(fmt.Sprintf("M - %d", fx.generation))
		}
	})
	synctest.Wait()
	return old
}

// The old connection stays in use until the new one is up.
func TestConnectionIsReplacedWithoutGap(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string][]string{"one address": {nodeA}, "two addresses": {nodeA, nodeB}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nodes, func(t *testing.T, fx *fixture) {
				c := fx.client(nodes, client.WithUnavailableAfter(0))
				held := fx.acquire(c, "mine")
				fx.hold("k", time.Hour)
				waits := fx.acquireAsync(t.Context(), c, "k")
				fx.setDialMode(nodeA, dialHangs)
				old := fx.requestReplacements(nodeA)
				for range 20 {
					start := time.Now()
					fx.release(fx.acquire(c, "other"))
					if took := time.Since(start); took != 0 {
						t.Fatalf("acquire and release took %s, want 0s", took)
					}
				}
				fx.setDialMode(nodeA, dialAccepted)
				time.Sleep(30 * time.Second)
				fx.release(fx.acquire(c, "other"))
				requests := fx.requests(wire.OpRelease)
				last := requests[len(requests)-1].session
				for _, s := range old {
					if s == last {
						t.Error("the old connection is still used")
					}
					_ = s.link.server.Close()
				}
				checkPending(t, waits)
				fx.free("k")
				fx.release(fx.awaitGrant(waits))
				if held.Err() != nil {
					t.Errorf("the held lock ended: %v", held.Err())
				}
				fx.release(held)
				if n := len(fx.openLinks(nodeA)); n != len(old) {
					t.Errorf("got %d connections, want %d", n, len(old))
				}
			})
		})
	}
}

func TestAccessTokenIsSentOnEveryConnection(t *testing.T) {
	t.Parallel()
	const known = "the-access-token-of-this-test"
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				if string(r.AccessToken) != known {
					return "E H denied -", true
				}
				return formatReply(n.helloReply(r)), true
			}
		})
		for _, text := range []string{known, known + "\r\n", "LOCK_ACCESS_TOKEN=\"" + known + "\"\n"} {
			fx.release(fx.acquire(fx.client([]string{nodeA}, client.WithAccessToken(text)), "k"))
		}
		for _, opts := range [][]client.Option{nil, {client.WithAccessToken("another-" + known)}} {
			_, err := fx.client([]string{nodeA}, opts...).Acquire(t.Context(), "k")
			checkIs(t, err, client.ErrUnavailable, client.ErrRefused, wire.CodeDenied)
			if err == nil || !strings.Contains(err.Error(), "access token") || strings.Contains(err.Error(), known) {
				t.Errorf("got %v, want an error that mentions the access token without revealing it", err)
			}
		}
	})
	for _, bad := range []string{"", "short", "with-a-space in-it-is-no-access-token", strings.Repeat("x", 257)} {
		if _, err := newClient(t, []string{nodeA}, client.WithAccessToken(bad)); err == nil || bad != "" && strings.Contains(err.Error(), bad) {
			t.Errorf("access token %q: got %v, want an error that does not reveal it", bad, err)
		}
	}
}
