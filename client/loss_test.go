package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestExpiryNamesItsCause(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		says  string
		code  error
		fault func(fx *fixture)
	}{
		{"revoked (", client.CodeRevoked, func(fx *fixture) { fx.admitOnly(nodeA, newToken, wire.CodeRevoked); fx.reset(nodeA) }},
		{"access rules", client.CodeDenied, func(fx *fixture) { fx.intercept("", sequence(wire.OpKeep, denied)) }},
		{"not-ready", client.CodeNotReady, func(fx *fixture) { fx.intercept("", sequence(wire.OpKeep, notReady)) }},
		{"timed out waiting", client.ErrLost, func(fx *fixture) { fx.intercept("", sequence(wire.OpKeep, ignored)) }},
		{nodeA + ": ", client.ErrLost, func(fx *fixture) { fx.stop(nodeA) }},
	} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			lock := fx.acquire(fx.client([]string{nodeA}), "k")
			tc.fault(fx)
			awaitEnd(t, lock)
			err := lock.Err()
			checkSays(t, err, tc.says)
			checkEqual(t, "blames another client's lock", strings.Contains(err.Error(), "another client"), false)
			checkIs(t, err, client.ErrLost, tc.code)
			lost, _ := errors.AsType[*client.LostError](err)
			checkEqual(t, "reason", lost.Reason, client.ErrLeaseOver)
			checkEqual(t, "looks like a failed acquire", errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrRefused), false)
		})
	}
}

func TestExpiryWithoutRenewalHasNoCause(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		lock := fx.acquire(c, "k", client.WithoutRenewal())
		mustRenew(t, lock, client.DefaultLease)
		fx.stop(nodeA)
		awaitEnd(t, lock)
		lost, _ := errors.AsType[*client.LostError](lock.Err())
		checkEqual(t, "cause", lost.Cause, nil)
	})
}
