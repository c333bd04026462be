package shards

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// A client can cause expiries as fast as it can acquire.
func TestExpiryLogIsLimitedPerClient(t *testing.T) {
	t.Parallel()
	set := New(env.New(env.Real()), service.NewState(), new(quota.Ledger))
	set.SetRecorder(noRecorder{})
	s := set.At(0)
	core, logs := observer.New(zapcore.InfoLevel)
	set.env.SetLog(zap.New(core, zap.Hooks(func(zapcore.Entry) error {
		if !s.mu.TryLock() {
			t.Fatal("an expiry was logged under the shard's mutex")
		}
		s.Unlock()
		return nil
	})))
	expire := func(key, addr string) {
		s.Lock(0)
		s.Commit([]lockcore.Effect{{Kind: lockcore.Expired, Key: []byte(key), Owner: &lockcore.Owner{Addr: addr}, Waiters: 1}}, Cause{})
	}
	for range 500 {
		expire("k", "192.0.2.1:1")
	}
	expire("other", "192.0.2.2:1")
	if got, other := logs.Len(), logs.FilterField(zap.String("key", "other")).Len(); got != 11 || other != 1 {
		t.Errorf("got %d lines, %d of them for the second client; want 11 and 1", got, other)
	}
}
