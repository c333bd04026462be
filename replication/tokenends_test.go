package replication

import (
	"crypto/sha256"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

// expiringRules lets backup acquire every key with an access token that expires after rest.
func expiringRules(rest time.Duration) *access.Rules {
	token := hashOf(backupToken)
	return access.NewRules(nil, []access.Client{{
		Name: "backup", Tokens: [][sha256.Size]byte{token}, Ends: map[access.TokenHash]time.Time{token: time.Now().Add(rest)},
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
		c.write("H anna............ 1 " + backupToken + "\nA#1 60 try k\nA#2 60 0 k\n")
		synctest.Wait()
		if got := c.take(); len(got) != 2 || tokenOf(t, got[1]) == "" {
			t.Fatalf("before the expiry: got %q, want a hello reply and a grant", got)
		}
		time.Sleep(rest + 2*sweepInterval)
		c.write("A 60 try other\n")
		synctest.Wait()
		if got := c.take(); !slices.Equal(got, []string{"E#2 A denied k", "E A denied other"}) {
			t.Errorf("after the expiry: got %q, want two denials", got)
		}
		again := h.connectAsync()
		again.write("H anna............ 2 " + backupToken + "\n")
		synctest.Wait()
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
	h.connect().expect("H anna............ 1 "+backupToken, "E H denied -")
	if got := h.node.Stats().Refused[wire.CodeDenied]; got != 1 {
		t.Errorf("got %d denials, want 1", got)
	}
}

// The test simulates four weeks of housekeeping at one check per hour.
func TestExpiringAccessTokenIsLoggedDaily(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Access = expiringRules(TokenNotice + time.Hour)
	h.node.Reconfigure(h.env())
	told := make(map[string]int)
	begin := time.Now()
	for since := time.Duration(0); since < 2*TokenNotice; since += time.Hour {
		before := len(h.logs.All())
		h.node.endTokens(lockcore.Instant(since), begin.Add(since))
		for _, entry := range h.logs.All()[before:] {
			told[entry.ContextMap()["event"].(string)]++
		}
		if since == 0 && len(told) > 0 {
			t.Error("got a warning more than two weeks before the expiry")
		}
	}
	if ends, ended := told["access-token-ends"], told["access-token-ended"]; ends != 14 || ended < 13 || ended > 14 {
		t.Errorf("got lines %v, want one a day", told)
	}
}
