package replication

import (
	"bytes"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func newOutbox() *outbox { return &outbox{writing: make(chan struct{}, 1)} }

// timeout returns a reply of the given length.
func timeout(length int) *wire.Reply {
	return &wire.Reply{Kind: wire.KindTimeout, Key: []byte(strings.Repeat("k", length-len("T \n")))}
}

func TestOnlyFirstReplyRequestsFlush(t *testing.T) {
	t.Parallel()
	o := newOutbox()
	for i, want := range []bool{true, false, false} {
		if flush, _ := o.add(timeout(10), 100); flush != want {
			t.Errorf("reply %d: flush = %t, want %t", i, flush, want)
		}
	}
	if out := o.take(); len(out) != 30 {
		t.Errorf("got %d bytes, want 30", len(out))
	}
	if flush, _ := o.add(timeout(10), 100); flush {
		t.Error("a flush was requested during a flush")
	}
	if o.take() == nil || o.take() != nil {
		t.Error("want one more write, then an empty outbox")
	}
	if flush, _ := o.add(timeout(10), 100); !flush {
		t.Error("no flush was requested after the last one ended")
	}
}

func TestOutboxOverflowsOnlyAboveLimit(t *testing.T) {
	t.Parallel()
	o := newOutbox()
	for i := range 10 {
		if _, full := o.add(timeout(10), 100); full {
			t.Errorf("full at %d bytes of 100", 10*(i+1))
		}
	}
	if _, full := o.add(timeout(4), 100); !full {
		t.Error("not full at 104 bytes of 100")
	}
}

func TestClosedOutboxStaysEmpty(t *testing.T) {
	t.Parallel()
	o := newOutbox()
	o.add(timeout(10), 100)
	o.close()
	if flush, full := o.add(timeout(10), 1); flush || full || o.take() != nil {
		t.Error("a closed outbox has something to write")
	}
}

func TestNewRepliesDoNotOverwritePendingWrite(t *testing.T) {
	t.Parallel()
	o := newOutbox()
	for i := range byte(5) {
		o.add(&wire.Reply{Kind: wire.KindTimeout, Key: []byte{'a' + i}}, 100)
		out := o.take()
		o.add(timeout(10), 100)
		if want := []byte{'T', ' ', 'a' + i, '\n'}; !bytes.Equal(out, want) {
			t.Errorf("got %q, want %q", out, want)
		}
		o.take()
		o.take()
	}
}

func TestIdleOutboxFreesBuffers(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{false, true} {
		for replies, keeps := range map[int]bool{100: true, 1000: false} {
			o := newOutbox()
			o.hold = &hold{}
			if held {
				o.holdFrom(1)
			}
			for range replies {
				o.add(timeout(1000), 1<<20)
			}
			o.take()
			o.hold.release(1)
			for out := o.take(); out != nil; out = o.take() {
				continue
			}
			if o.rest(); (cap(o.buf)+cap(o.spare) > 0) != keeps {
				t.Errorf("after %d KB: kept buffers = %t, want the opposite (delayed: %t)", replies, !keeps, held)
			}
			if o.rest(); cap(o.buf)+cap(o.spare) != 0 {
				t.Errorf("the idle outbox kept its buffers (delayed: %t)", held)
			}
			o.add(timeout(10), 1<<20)
			if o.rest(); len(o.take()) != 10 {
				t.Errorf("a reply was lost (delayed: %t)", held)
			}
		}
	}
}
