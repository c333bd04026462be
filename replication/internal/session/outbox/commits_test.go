//go:build unix

package outbox

import (
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/test/poll"
)

// slowDisk is a journal whose writes end when the test says so.
type slowDisk struct {
	begun, finished atomic.Uint64
	failed          atomic.Bool
	writing, done   chan struct{}
}

func (d *slowDisk) NextWrite() uint64         { return d.begun.Load() + 1 }
func (d *slowDisk) Written(write uint64) bool { return d.finished.Load() >= write }
func (d *slowDisk) CommitWaits() bool         { return true }
func (d *slowDisk) CommitTime() time.Duration { return 0 }

func (d *slowDisk) SyncFor(*lockcore.Effect) uint64 { return 0 }
func (d *slowDisk) Synced(uint64) bool              { return true }
func (d *slowDisk) SyncUpTo(uint64) bool            { return true }

func (d *slowDisk) CommitUpTo(write uint64) bool {
	if !d.Written(write) {
		number := d.begun.Add(1)
		d.writing <- struct{}{}
		<-d.done
		d.finished.Store(number)
	}
	return !d.failed.Load()
}

// diskClients are connections of one node with a slow disk.
type diskClients struct {
	slowDisk
	shared     Shared
	goroutines atomic.Int64
}

func newDiskClients() *diskClients {
	c := &diskClients{slowDisk: slowDisk{writing: make(chan struct{}), done: make(chan struct{})}}
	e := env.New(env.Real())
	e.Go = func(f func()) {
		c.goroutines.Add(1)
		go f()
	}
	c.shared = Shared{Env: e, Memory: new(quota.Memory), Gate: new(service.Gate), Journal: &c.slowDisk}
	return c
}

func socketPair(t *testing.T) (here, there net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if there, err = net.Dial("tcp", listener.Addr().String()); err == nil {
		here, err = listener.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = here.Close(), there.Close() })
	_ = there.SetDeadline(time.Now().Add(time.Minute))
	return here, there
}

// decide opens a connection, and flushes the reply to a decision on it.
func (c *diskClients) decide(t *testing.T) (o *Outbox, here, there net.Conn) {
	t.Helper()
	here, there = socketPair(t)
	o = New(&c.shared, eventloop.NewSocket(here), new(fakeConn))
	o.AddLine([]byte("a"))
	o.TryFlush()
	return o, here, there
}

func expectInput(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func TestConnectionsShareOneGoroutineAndOneWriteOfTheJournal(t *testing.T) {
	t.Parallel()
	c := newDiskClients()
	first, _, firstClient := c.decide(t)
	<-c.writing
	first.AddLine([]byte("b"))
	first.EndBatch()
	first.TryFlush()
	var clients []net.Conn
	for range 20 {
		_, _, client := c.decide(t)
		clients = append(clients, client)
	}
	if sent := c.shared.BytesWritten.Load(); sent != 0 {
		t.Fatalf("%d bytes left before the first write ended", sent)
	}
	c.done <- struct{}{}
	<-c.writing
	if sent := c.shared.BytesWritten.Load(); sent != 2 {
		t.Fatalf("%d bytes left before the second write ended, want the 2 of the first reply", sent)
	}
	c.done <- struct{}{}
	expectInput(t, firstClient, "a\nb\n")
	for _, client := range clients {
		expectInput(t, client, "a\n")
	}
	if got := c.goroutines.Load(); got != 1 {
		t.Errorf("got %d goroutines, want 1", got)
	}
}

// decideInLoop is like decide, but an event loop flushes the reply.
func (c *diskClients) decideInLoop(t *testing.T) (there net.Conn) {
	t.Helper()
	here, there := socketPair(t)
	socket := eventloop.NewSocket(here)
	t.Cleanup(socket.Release)
	if socket.Attach(); !socket.Attached() {
		t.Skip("there are no event loops")
	}
	o := New(&c.shared, socket, new(fakeConn))
	_, _ = io.WriteString(there, "x")
	socket.Serve(func() (more bool) {
		o.AddLine([]byte("a"))
		socket.Defer(o)
		return false
	})
	return there
}

// A loop may refuse any errand, so the test tries until it takes one.
func TestEventLoopWaitsForOneWriteOfAQuickDiskItself(t *testing.T) {
	t.Parallel()
	poll.Until(t, "a write starts no goroutine", func() (taken bool) {
		c := newDiskClients()
		first := c.decideInLoop(t)
		<-c.writing
		_, _, second := c.decide(t)
		taken = c.goroutines.Load() == 0
		if sent := c.shared.BytesWritten.Load(); sent != 0 {
			t.Fatalf("%d bytes left before the write ended", sent)
		}
		c.done <- struct{}{}
		expectInput(t, first, "a\n")
		select {
		case <-c.writing:
		case <-time.After(10 * time.Second):
			t.Fatal("the second write never began")
		}
		if got := c.goroutines.Load(); got != 1 {
			t.Errorf("got %d goroutines for the second write, want 1", got)
		}
		c.done <- struct{}{}
		expectInput(t, second, "a\n")
		return taken
	})
}

func TestNoReplyLeavesAfterAFailedWriteOfTheJournal(t *testing.T) {
	t.Parallel()
	c := newDiskClients()
	o, here, there := c.decide(t)
	<-c.writing
	c.failed.Store(true)
	c.done <- struct{}{}
	o.BetweenWrites(func() { _ = here.Close() })
	if got, err := io.ReadAll(there); len(got) > 0 || err != nil {
		t.Errorf("got %q, %v; want nothing", got, err)
	}
}

// cachedDisk is a journal whose writes only reach the system's cache. It calls a function in each.
type cachedDisk struct {
	slowDisk
	during func(write uint64)
}

func (d *cachedDisk) CommitWaits() bool { return false }

func (d *cachedDisk) CommitUpTo(write uint64) bool {
	if !d.Written(write) {
		number := d.begun.Add(1)
		d.during(number)
		d.finished.Store(number)
	}
	return true
}

func TestRepliesThatAreQueuedDuringAWriteWaitForTheNextOne(t *testing.T) {
	t.Parallel()
	for name, flush := range map[string]func(*Outbox){"TryFlush": (*Outbox).TryFlush, "FlushAsync": (*Outbox).FlushAsync} {
		c, disk := newDiskClients(), new(cachedDisk)
		c.shared.Journal = disk
		here, there := socketPair(t)
		o := New(&c.shared, eventloop.NewSocket(here), new(fakeConn))

		var sentBefore []uint64
		disk.during = func(write uint64) {
			sentBefore = append(sentBefore, c.shared.BytesWritten.Load())
			if write < 3 {
				o.AddLine([]byte("b"))
			}
		}
		o.AddLine([]byte("a"))
		flush(o)

		expectInput(t, there, "a\n")
		poll.Until(t, "the outbox is idle", func() bool { return !o.hasWriter() })
		if want := []uint64{0, 2, 4}; !slices.Equal(sentBefore, want) {
			t.Fatalf("%s: %v bytes had left before each write of the journal, want %v", name, sentBefore, want)
		}
		expectInput(t, there, "b\nb\n")
	}
}
