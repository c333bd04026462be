package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// runWorkload sends every kind of request. All must succeed even if the first connections fail,
// because the client can reconnect.
func runWorkload(t *testing.T, fx *fixture, c *client.Client) {
	lock, err := c.Acquire(t.Context(), "k")
	if err != nil {
		t.Errorf("acquire: %v", err)
		return
	}
	if err := lock.Renew(t.Context(), time.Minute); err != nil {
		t.Errorf("keep: %v", err)
	}
	if status, err := c.Query(t.Context(), "k"); err != nil || status.Token != lock.Token() {
		t.Errorf("query: %+v, %v, want token %d", status, err, lock.Token())
	}
	fx.hold("other", time.Second)
	other, err := c.Acquire(t.Context(), "other", client.WithWait(time.Minute))
	if err != nil {
		t.Errorf("acquire with a wait: %v", err)
	} else if err := other.Release(t.Context()); err != nil {
		t.Errorf("release: %v", err)
	}
	if err := lock.Release(t.Context()); err != nil {
		t.Errorf("release: %v", err)
	}
	if n := fx.grants(); n != 3 {
		t.Errorf("got %d grants, want 3", n)
	}
	fx.checkIdle("after the workload")
}

// workloadBytes returns the most bytes that runWorkload sends on one connection in each direction.
func workloadBytes(t *testing.T) (up, down int) {
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		runWorkload(t, fx, fx.client([]string{nodeA}))
		for _, l := range fx.allLinks() {
			up, down = max(up, l.up.passed), max(down, l.down.passed)
		}
	})
	return up, down
}

func TestConnectionMayBreakAtEveryByte(t *testing.T) {
	t.Parallel()
	up, down := workloadBytes(t)
	for links := 1; links <= 2; links++ {
		for at := 1; at <= max(up, down)+1; at += scaled(1, 11) {
			breakAt(t, links, at, at <= up+1, at <= down+1)
		}
	}
}

func breakAt(t *testing.T, links, at int, up, down bool) {
	for direction, inRange := range map[string]bool{"up": up, "down": down} {
		if !inRange {
			continue
		}
		passed := t.Run(fmt.Sprintf("%d links, %s, byte %d", links, direction, at), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.onConnect(func(l *fakeLink) {
					if l.index < links && direction == "up" {
						l.up.faults.resetAt = at
					} else if l.index < links {
						l.down.faults.resetAt = at
					}
				})
				runWorkload(t, fx, fx.client([]string{nodeA}))
			})
		})
		if !passed {
			t.FailNow()
		}
	}
}

func TestEveryReplyMayBeLostWithItsConnection(t *testing.T) {
	t.Parallel()
	for _, op := range []wire.Op{'H', 'A', 'K', 'Q', 'R'} {
		for name, act := range map[string]action{"cut before": {resetBefore: true}, "cut after": {resetAfter: true}} {
			for n := range 4 {
				t.Run(fmt.Sprintf("%c %s %d times", op, name, n), func(t *testing.T) {
					simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
						fx.intercept("", times(n, op, act))
						runWorkload(t, fx, fx.client([]string{nodeA}))
					})
				})
			}
		}
	}
}

func TestSilentConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	for _, op := range []wire.Op{'A', 'K', 'Q', 'R'} {
		t.Run(string(op), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				first := once(op, action{ignore: true})
				fx.intercept("", func(s *session, r *wire.Request) action {
					act := first(s, r)
					if act.ignore {
						s.link.blackhole()
					}
					return act
				})
				runWorkload(t, fx, fx.client([]string{nodeA}, client.WithPing(time.Second, time.Second)))
			})
		})
	}
}

func TestLinesMayArriveByteByByte(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.onConnect(func(l *fakeLink) {
			l.up.faults = faults{maxRead: 1, delay: 20 * time.Millisecond}
			l.down.faults = faults{maxRead: 1, delay: 30 * time.Millisecond}
		})
		runWorkload(t, fx, fx.client([]string{nodeA}))
	})
}
