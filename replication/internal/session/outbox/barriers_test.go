package outbox

import "testing"

// A flush finds the reply delayed and then registers for the acknowledgement. The test delivers the
// acknowledgement between these two steps.
func TestAckDuringFlushSendsReply(t *testing.T) {
	t.Parallel()
	o, conn := newOutbox(100)
	o.WaitFrom(1)
	o.Add(timeout(10))
	o.BetweenWrites(func() {
		if early := o.take(); early != nil {
			t.Errorf("%q was ready before the acknowledgement", early)
		}
		o.shared.Gate.Advance(1)
	})
	if got := len(conn.written); got != 10 {
		t.Errorf("got %d bytes, want 10", got)
	}
}

func TestOutboxAwaitsFirstKnownIndex(t *testing.T) {
	t.Parallel()
	o, _ := newOutbox(100)
	o.WaitFrom(IndexUnknown)
	o.Add(timeout(10))
	o.WaitFrom(9)
	o.Add(timeout(10))
	if got := o.awaitedIndex(); got != 0 {
		t.Errorf("awaits index %d during the batch, want none", got)
	}
	o.AssignIndex(8)
	for _, c := range []struct {
		acked, awaited uint64
		ready          int
	}{{7, 8, 0}, {8, 9, 10}, {9, 0, 10}} {
		o.shared.Gate.Advance(c.acked)
		if ready, awaited := len(o.take()), o.awaitedIndex(); ready != c.ready || awaited != c.awaited {
			t.Errorf("at index %d: got %d bytes and awaits %d, want %d and %d", c.acked, ready, awaited, c.ready, c.awaited)
		}
	}
}
