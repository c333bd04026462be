package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestLimitFollowsTheLease(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for limit, lease := range map[int]string{1: "30", 2: "30/2", client.MaxLimit: "30/1000000", client.Unlimited: "30/*"} {
			fx.intercept("", once(wire.OpAcquire, action{resetBefore: true}))
			lock := fx.acquire(c, "k", client.Limit(limit))
			checkEqual(t, "limit", lock.Limit(), limit)
			sent := fx.requests(wire.OpAcquire)
			checkEqual(t, "lease of the resent acquire", strings.Fields(sent[len(sent)-1].line)[1], lease)
			fx.release(lock)
		}
	})
}

func TestRefusedSharedAcquireSaysWhy(t *testing.T) {
	t.Parallel()
	for want, tc := range map[string]struct {
		server      hook
		unsupported bool
	}{
		"a node of the cluster is too old": {sequence(wire.OpAcquire, refusing(client.CodeOldPeer)), true},
		"the lease exceeds the max_lease":  {nil, false},
	} {
		t.Run(want, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				fx.intercept("", tc.server)
				_, err := c.Acquire(t.Context(), "k", client.Shared(), client.WithLease(2*time.Hour))
				checkIs(t, err, client.ErrRefused)
				checkSays(t, err, want)
				checkEqual(t, "unsupported", errors.Is(err, errors.ErrUnsupported), tc.unsupported)
			})
		})
	}
}
