package clustertest

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/workload"
)

// errorRecorder records errors instead of failing the test.
type errorRecorder struct {
	testing.TB
	errors []string
}

func (e *errorRecorder) Errorf(format string, args ...any) {
	e.errors = append(e.errors, fmt.Sprintf(format, args...))
}

func TestCallersReportAnomalies(t *testing.T) {
	t.Parallel()
	tb := &errorRecorder{TB: t}
	c := &Callers{tb: tb, stop: func() {}, tokens: make(workload.Tokens)}
	c.enter(0)
	c.enter(0)
	c.update(1, 5)
	c.update(1, 4)
	c.recordError(nil)
	c.recordError(fmt.Errorf("releasing: %w", client.ErrNotHeld))
	c.recordError(client.ErrUnavailable)
	c.recordToken(7, "one")
	c.recordToken(8, "one")
	c.recordToken(7, "another")
	c.keys[2].counter.Writes = 3
	r := c.Stop()
	if r.Overlaps != 1 || r.Stale != 1 || len(r.Lost) != 1 || len(r.Failed) != 1 {
		t.Errorf("got report %+v, want one anomaly of each kind", r)
	}
	if len(tb.errors) != 2 {
		t.Errorf("got errors %q, want a duplicate token and lost updates", tb.errors)
	}
}
