package replication

import (
	"math"
	"testing"
)

// The replies of a batch wait for its last entry, even if other replies are interleaved.
func TestBatchRepliesAreDelayedTogether(t *testing.T) {
	n := NewNode()
	n.hold.release(5)
	c := &Conn{node: n}
	c.out.hold = &n.hold
	reply := func(own bool, decided uint64) {
		c.holdBack(own, decided)
		c.out.add(timeout(10), 100)
	}
	reply(true, 6)
	reply(false, 7)
	reply(true, 8)
	n.hold.release(6)
	if c.out.take() != nil || c.out.next() != 0 {
		t.Error("a reply is ready or waits for an index before the end of its batch")
	}
	c.endBatch()
	for _, acked := range []uint64{6, 7} {
		n.hold.release(acked)
		if c.out.take() != nil || c.out.next() != 8 {
			t.Errorf("with index %d acknowledged: a reply is ready or waits for %d, want it to wait for 8", acked, c.out.next())
		}
	}
	reply(true, 9)
	c.endBatch()
	n.hold.release(8)
	if out := c.out.take(); len(out) != 30 || c.out.next() != 9 {
		t.Errorf("got %d bytes with the rest waiting for index %d, want 30 and 9", len(out), c.out.next())
	}
}

// The only standby may be replaced by another one during a batch.
func TestBatchStaysDelayedWhileStandbysChange(t *testing.T) {
	n := NewNode()
	n.hold.release(5)
	c := &Conn{node: n}
	c.out.hold = &n.hold
	for entry := range uint64(2) {
		c.holdBack(true, 6+entry)
		c.out.add(timeout(10), 100)
		n.hold.release(math.MaxUint64)
		if c.out.take() != nil {
			t.Error("a reply is ready before the end of its batch")
		}
		n.hold.release(6)
	}
	c.endBatch()
	if c.out.take() != nil || c.out.next() != 7 {
		t.Errorf("a reply is ready or waits for index %d, want it to wait for 7", c.out.next())
	}
}
