package replication

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

// expiringRules lets backup acquire every key with an access token that expires after rest.
func expiringRules(rest time.Duration) *access.Rules {
	token := hashOf(backupToken)
	return access.NewRules(nil, []access.Client{{
		Name: "backup", Tokens: []access.TokenHash{token}, Ends: map[access.TokenHash]time.Time{token: time.Now().Add(rest)},
		Grants: []access.Grant{{Right: access.Acquire, Prefix: true}},
	}})
}

func TestAccessTokenExpiresOnOpenConnections(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		const rest = 10 * time.Second
		h := newHost(t)
		h.options.Access = expiringRules(rest)
		h.start()
		c := h.connectAsync()
		c.send("H anna............ 1 " + backupToken + "\nA#1 60 try k\nA#2 60 0 k")
		if got := c.take(); len(got) != 2 || nodetest.TokenOf(t, got[1]) == "" {
			t.Fatalf("before the expiry: got %q, want a hello reply and a grant", got)
		}
		time.Sleep(rest + 2*session.HousekeepingInterval)
		c.send("A 60 try other")
		if got := c.take(); !slices.Equal(got, []string{"E#2 A denied k", "E A denied other"}) {
			t.Errorf("after the expiry: got %q, want two denials", got)
		}
		again := h.connectAsync()
		again.send("H anna............ 2 " + backupToken)
		if got := again.take(); !slices.Equal(got, []string{"E H denied -"}) {
			t.Errorf("new connection: got %q, want the hello denied", got)
		}
		for _, d := range h.node.Denials() {
			if d.Reason != DeniedEndedToken || d.Identity != "backup" {
				t.Errorf("denial of %c: got %+v, want backup's expired token", d.Op, d)
			}
		}
		h.check()
	})
}

func TestAccessTokenExpiredBeforeStartIsDenied(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, expiringRules(0))
	h.connect().Expect("H anna............ 1 "+backupToken, "E H denied -")
	if got := h.node.Stats().Refused[wire.CodeDenied]; got != 1 {
		t.Errorf("got %d denials, want 1", got)
	}
}
