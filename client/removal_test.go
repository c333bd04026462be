package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestRemovalIsToldFromADenialAlthoughTheServerIsSlow(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.intercept("", func(s *session, r *wire.Request) action {
			late := func(reply string) action {
				time.AfterFunc(700*time.Millisecond, func() { s.lockAndSend(reply) })
				return action{ignore: true}
			}
			switch {
			case r.Op == wire.OpAcquire:
				return denied(r)
			case r.Why:
				return late(fmt.Sprintf("B#%d 0 0 1 -", r.Tag))
			}
			return action{}
		})

		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrRemoved, client.CodeDenied)
		if strings.Contains(err.Error(), "prefix") {
			t.Errorf("a removal blames the key: %v", err)
		}
	})
}

func TestDeniedTryTakesOneRequest(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.intercept("", sequence(wire.OpAcquire, denied))

		_, err := c.TryAcquire(t.Context(), "k")
		checkIs(t, err, client.CodeDenied)
		if n := len(fx.requests(wire.OpQuery)); n != 0 {
			t.Errorf("got %d questions after the denial, want none", n)
		}
	})
}
