package outbox

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// fakeConn is the socket and the listener of an outbox.
type fakeConn struct {
	net.Conn
	written    []byte
	overflowed bool
}

func (c *fakeConn) Write(p []byte) (int, error) {
	c.written = append(c.written, p...)
	return len(p), nil
}

func (c *fakeConn) Overflowed() { c.overflowed = true }
func (*fakeConn) Abort()        {}
func (*fakeConn) Wake()         {}

// newOutbox returns an outbox whose asynchronous flushes run inline.
func newOutbox(limit int) (*Outbox, *fakeConn) {
	e, conn := env.New(env.Real()), new(fakeConn)
	e.Go = func(f func()) { f() }
	e.SetOptions(config.Options{MaxOutbox: limit})
	shared := &Shared{Env: e, Memory: new(quota.Memory), Gate: &service.Gate{Release: Release}}
	return New(shared, eventloop.NewSocket(conn), conn), conn
}

// timeout returns a reply of the given length.
func timeout(length int) *wire.Reply {
	return &wire.Reply{Kind: wire.KindTimeout, Key: []byte(strings.Repeat("k", length-len("T \n")))}
}

func TestOnlyFirstReplyRequestsFlush(t *testing.T) {
	t.Parallel()
	o, _ := newOutbox(100)
	for i, want := range []bool{true, false, false} {
		if flush := o.Add(timeout(10)); flush != want {
			t.Errorf("reply %d: flush = %t, want %t", i, flush, want)
		}
	}
	if out := o.take(); len(out) != 30 {
		t.Errorf("got %d bytes, want 30", len(out))
	}
	if flush := o.Add(timeout(10)); flush {
		t.Error("a flush was requested during a flush")
	}
	if o.take() == nil || o.take() != nil {
		t.Error("want one more write, then an empty outbox")
	}
	if flush := o.Add(timeout(10)); !flush {
		t.Error("no flush was requested after the last one ended")
	}
}

func TestOutboxOverflowsOnlyAboveLimit(t *testing.T) {
	t.Parallel()
	o, conn := newOutbox(100)
	for i := range 10 {
		if o.Add(timeout(10)); conn.overflowed {
			t.Errorf("full at %d bytes of 100", 10*(i+1))
		}
	}
	if o.Add(timeout(4)); !conn.overflowed {
		t.Error("not full at 104 bytes of 100")
	}
}

func TestClosedOutboxStaysEmpty(t *testing.T) {
	t.Parallel()
	o, conn := newOutbox(100)
	o.Add(timeout(10))
	o.Close()
	if o.Add(timeout(200)) || conn.overflowed || o.take() != nil {
		t.Error("a closed outbox has something to write")
	}
}

func TestNewRepliesDoNotOverwritePendingWrite(t *testing.T) {
	t.Parallel()
	o, _ := newOutbox(100)
	for i := range byte(5) {
		o.Add(&wire.Reply{Kind: wire.KindTimeout, Key: []byte{'a' + i}})
		out := o.take()
		o.Add(timeout(10))
		if want := []byte{'T', ' ', 'a' + i, '\n'}; !bytes.Equal(out, want) {
			t.Errorf("got %q, want %q", out, want)
		}
		o.take()
		o.take()
	}
}

func TestIdleOutboxFreesBuffers(t *testing.T) {
	t.Parallel()
	for _, delayed := range []bool{false, true} {
		for replies, keeps := range map[int]bool{100: true, 1000: false} {
			o, _ := newOutbox(1 << 20)
			if delayed {
				o.WaitFrom(1)
			}
			for range replies {
				o.Add(timeout(1000))
			}
			o.take()
			o.shared.Gate.Advance(1)
			for out := o.take(); out != nil; out = o.take() {
				continue
			}
			if o.Housekeep(0); (cap(o.buf)+cap(o.spare) > 0) != keeps {
				t.Errorf("after %d KB: kept buffers = %t, want the opposite (delayed: %t)", replies, !keeps, delayed)
			}
			if o.Housekeep(0); cap(o.buf)+cap(o.spare) != 0 {
				t.Errorf("the idle outbox kept its buffers (delayed: %t)", delayed)
			}
			o.Add(timeout(10))
			if o.Housekeep(0); len(o.take()) != 10 {
				t.Errorf("a reply was lost (delayed: %t)", delayed)
			}
		}
	}
}

// One client may leave max_outbox bytes unread, but a thousand clients may not.
func TestUnreadRepliesShareMemoryLimit(t *testing.T) {
	t.Parallel()
	const smallMemory = 4 << 20
	var ledger quota.Ledger
	ledger.Configure(&config.Options{Memory: smallMemory})
	overflowed := 0
	var all []*Outbox
	for range 20 {
		o, conn := newOutbox(1 << 20)
		o.shared.Memory = &ledger.Memory
		all = append(all, o)
		for range 1000 {
			if o.Add(timeout(1000)); conn.overflowed {
				overflowed++
				break
			}
		}
	}
	if taken := ledger.MemoryUse().Replies; overflowed == 0 || overflowed == len(all) || taken > 3*smallMemory/2 {
		t.Errorf("%d of %d outboxes overflowed with %d bytes queued, want some at the memory limit", overflowed, len(all), taken)
	}
	for _, o := range all {
		o.Close()
	}
	if taken := ledger.MemoryUse().Taken; taken != 0 {
		t.Errorf("got %d bytes after closing, want 0", taken)
	}
}
