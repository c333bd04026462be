package session_test

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

// expiringRules lets backup acquire every key with an access token that expires after rest.
func expiringRules(rest time.Duration) *access.Rules {
	token := hosttest.HashOf(hosttest.BackupToken)
	return access.NewRules(nil, []access.Client{{
		Name: "backup", Tokens: []access.TokenHash{token}, Ends: map[access.TokenHash]time.Time{token: time.Now().Add(rest)},
		Grants: []access.Grant{{Right: access.Acquire, Prefix: true}},
	}})
}

func TestAccessTokenExpiresOnOpenConnections(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		const rest = 10 * time.Second
		h := hosttest.NewHost(t)
		h.Options.Access = expiringRules(rest)
		h.Start()
		c := h.ConnectAsync()
		c.Send("H anna............ 1 " + hosttest.BackupToken + "\nA#1 60 try k\nA#2 60 0 k")
		if got := c.Take(); len(got) != 2 || nodetest.TokenOf(t, got[1]) == "" {
			t.Fatalf("before the expiry: got %q, want a hello reply and a grant", got)
		}
		time.Sleep(rest + 2*session.HousekeepingInterval)
		c.Send("A 60 try other")
		if got := c.Take(); !slices.Equal(got, []string{"E#2 A denied k", "E A denied other"}) {
			t.Errorf("after the expiry: got %q, want two denials", got)
		}
		again := h.ConnectAsync()
		again.Send("H anna............ 2 " + hosttest.BackupToken)
		if got := again.Take(); !slices.Equal(got, []string{"E H denied -"}) {
			t.Errorf("new connection: got %q, want the hello denied", got)
		}
		for _, d := range h.Node.Denials() {
			if d.Reason != replication.DeniedEndedToken || d.Identity != "backup" {
				t.Errorf("denial of %c: got %+v, want backup's expired token", d.Op, d)
			}
		}
		h.Check()
	})
}

func TestAccessTokenExpiredBeforeStartIsDenied(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, expiringRules(0))
	h.Connect().Expect("H anna............ 1 "+hosttest.BackupToken, "E H denied -")
	if got := h.Node.Stats().Refused[wire.CodeDenied]; got != 1 {
		t.Errorf("got %d denials, want 1", got)
	}
}
