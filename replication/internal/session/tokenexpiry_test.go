package session

import (
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// The test simulates four weeks of housekeeping at one check per hour.
func TestExpiringAccessTokenIsLoggedDaily(t *testing.T) {
	t.Parallel()
	var since time.Duration
	begin, runtime := time.Now(), env.Real()
	runtime.Clock = func() (time.Duration, time.Time) { return since, begin.Add(since) }
	e, token := env.New(runtime), access.TokenHash{1}
	core, logs := observer.New(zap.InfoLevel)
	e.SetLog(zap.New(core))
	e.SetOptions(config.Options{Access: access.NewRules(nil, []access.Client{{
		Name: "backup", Tokens: []access.TokenHash{token},
		Ends: map[access.TokenHash]time.Time{token: begin.Add(ExpiryNotice + time.Hour - time.Second)},
	}})})
	var expiry expiryWatch
	lines := make(map[string]int)
	for ; since < 2*ExpiryNotice; since += time.Hour {
		expiry.housekeep(e)
		for _, entry := range logs.TakeAll() {
			lines[entry.ContextMap()["event"].(string)]++
		}
		if since == 0 && len(lines) > 0 {
			t.Error("got a warning more than two weeks before the expiry")
		}
	}
	if ends, ended := lines["access-token-ends"], lines["access-token-ended"]; ends != 14 || ended < 13 || ended > 14 {
		t.Errorf("got lines %v, want one a day", lines)
	}
}
