package events

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/env"
)

// A client can cause expiries as fast as it can acquire.
func TestExpiriesDoNotEvictOtherRecentEvents(t *testing.T) {
	t.Parallel()
	h := NewHub(env.New(env.Real()))
	h.Publish(Event{Kind: RoleChanged})
	for range 10 * maxRecent {
		h.Publish(Event{Kind: Expired, Key: "k", Waiters: 1})
	}
	h.Publish(Event{Kind: Forced, Key: "k"})
	h.Close()
	var got []Kind
	for e := range h.Watch(Watch{}).C {
		got = append(got, e.Kind)
	}
	if got[0] != RoleChanged || got[1] != Expired || got[len(got)-1] != Forced || len(got) > maxRecent {
		t.Errorf("got %d events %q, want the role, some expiries and the forced release", len(got), got)
	}
}

// A client can cause expiries as fast as it can acquire.
func TestExpiryLogIsLimitedPerClient(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.InfoLevel)
	h := NewHub(env.New(env.Real()))
	h.env.SetLog(zap.New(core))
	for range 500 {
		h.logExpiry(&Event{Key: "k", Owner: lockcore.Owner{Addr: "192.0.2.1:1"}})
	}
	h.logExpiry(&Event{Key: "other", Owner: lockcore.Owner{Addr: "192.0.2.2:1"}})
	if got, other := logs.Len(), logs.FilterField(zap.String("key", "other")).Len(); got != 11 || other != 1 {
		t.Errorf("got %d lines, %d of them for the second client; want 11 and 1", got, other)
	}
}
