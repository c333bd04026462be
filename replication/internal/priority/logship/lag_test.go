package logship

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Under load some entries are always in flight. That must not look like a growing lag.
func TestLagStaysSmallWhileCopyKeepsUp(t *testing.T) {
	t.Parallel()
	var g lag
	const second = lockcore.Instant(time.Second)
	for i := range uint64(100) {
		g.update(lockcore.Instant(i)*second, 10*i, 10*i+10) // always 10 entries behind the end
	}
	if behind := (99 * second).Since(g.completeAt); behind > 2*time.Second {
		t.Errorf("got lag %s, want at most 2s", behind)
	}
	for i := range uint64(100) {
		g.update(lockcore.Instant(100+i)*second, 990, 1000+10*i)
	}
	if behind := (199 * second).Since(g.completeAt); behind < 100*time.Second {
		t.Errorf("got lag %s for a stalled copy, want at least 100s", behind)
	}
}
