package client_test

import (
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
	withClient(t, func(t *testing.T, _ *fixture, c *client.Client) {
		_, err := c.Acquire(t.Context(), "k", client.Shared(), client.WithLease(2*time.Hour))
		checkIs(t, err, client.ErrRefused)
		checkSays(t, err, "the lease exceeds the max_lease")
	})
}
