package clustertest

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/client"
)

// failures collects errors instead of failing.
type failures struct {
	testing.TB
	said []string
}

func (f *failures) Errorf(format string, args ...any) {
	f.said = append(f.said, fmt.Sprintf(format, args...))
}

func TestCallersNoticeWhatIsWrong(t *testing.T) {
	t.Parallel()
	tb := &failures{TB: t}
	c := &Callers{tb: tb, stop: func() {}, tokens: make(map[uint64]string)}
	c.enter(0)
	c.enter(0)
	c.update(1, 5)
	c.update(1, 4)
	c.ended(nil)
	c.ended(fmt.Errorf("releasing: %w", client.ErrNotHeld))
	c.ended(client.ErrUnavailable)
	c.issued(7, "one")
	c.issued(8, "one")
	c.issued(7, "another")
	c.keys[2].written = 3
	r := c.Stop()
	if r.Overlaps != 1 || r.Stale != 1 || len(r.Lost) != 1 || len(r.Failed) != 1 {
		t.Errorf("they report %+v", r)
	}
	if len(tb.said) != 2 {
		t.Errorf("they complain of %q, want a token and lost updates", tb.said)
	}
}
