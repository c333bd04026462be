package client

import (
	"context"
	"runtime"
	"slices"

	"github.com/caddylock/caddylock/client/internal/socket"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxOut is the size of a connection's write buffer, in bytes, above which senders block.
const maxOut = 1 << 20

// maxGivenUp limits conn.givenUp. Forgetting an entry only costs a redundant X request.
const maxGivenUp = 1024

// maxDirectOps is the number of running operations up to which callers write their own requests.
// With more, the batches of writeLoop save more than it costs to wake it.
const maxDirectOps = 4

// send gives up the connections in oldConns, queues the request of cl and makes cl pending. If the
// write buffer is full, it waits for space or for the end of ctx. The caller must set cl.sent.
func (cn *conn) send(ctx context.Context, cl *call, oldConns []uint64) error {
	cl.defersContext = cn.link.client.canDeferContext(ctx, cl.sent)
	cn.mu.Lock()
	if err := cn.awaitSpace(ctx); err != nil {
		cn.mu.Unlock()
		return err
	}
	wake, err := cn.enqueue(cl, oldConns)
	cn.mu.Unlock()
	if wake {
		notify(cn.wakeWriter)
	}
	return err
}

// roundTrip sends cl once and reports whether a reply arrived. Afterwards cl is not pending.
func (cn *conn) roundTrip(ctx context.Context, cl *call) (answered bool) {
	if cn.send(ctx, cl, nil) != nil {
		return false
	}
	if _, err := cl.wait(ctx, nil); err != nil {
		cn.forget(cl)
		return false
	}
	return cl.result.err == nil
}

// enqueue is the part of send that needs cn.mu. It reports whether to wake writeLoop.
func (cn *conn) enqueue(cl *call, oldConns []uint64) (wake bool, err error) {
	if cn.err != nil {
		return false, cn.err
	}
	if cn.noAcquires && cl.req.Op == wire.OpAcquire {
		return false, ErrClosed
	}
	cn.giveUp(oldConns)
	cn.out = wire.AppendRequest(cn.out, &cl.req)
	cl.owesWatchEvent = cl.defersContext
	cn.lastSeq++
	cl.seq = cn.lastSeq
	cn.pending[cl.req.Tag] = cl
	delete(cn.rerouted, cl.req.Tag)
	if due := cl.due(); due < cn.nextScan {
		cn.nextScan = due
		notify(cn.wakeMonitor)
	}
	if cn.writing || cn.writeDirectly() {
		return false, nil
	}
	cn.writing = true
	cn.collecting.Store(true)
	return true, nil
}

// writeDirectly writes the queued requests if the client has few callers, which saves waking
// writeLoop and a thread for it. It reports whether it wrote them all. It never blocks, and leaves a
// full or broken socket to writeLoop. cn.mu must be held, and writeLoop must not be writing.
func (cn *conn) writeDirectly() bool {
	sock, ok := cn.sock.(socket.TryWriter)
	if !ok || cn.link.client.inflight.Load() > maxDirectOps {
		return false
	}
	written, _ := sock.TryWrite(cn.out)
	cn.out = slices.Delete(cn.out, 0, written)
	return len(cn.out) == 0
}

// post is like send, for a request whose reply is ignored.
func (cn *conn) post(ctx context.Context, req *wire.Request, oldConns []uint64) error {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if err := cn.awaitSpace(ctx); err != nil {
		return err
	}
	cn.giveUp(oldConns)
	cn.appendRequest(req)
	return cn.err
}

// appendRequest queues req, even if the write buffer is full. cn.mu must be held.
func (cn *conn) appendRequest(req *wire.Request) {
	if cn.err != nil {
		return
	}
	cn.out = wire.AppendRequest(cn.out, req)
	if !cn.writing {
		cn.writing = true
		notify(cn.wakeWriter)
	}
}

// awaitSpace blocks while the connection is open and its write buffer is full. cn.mu must be held,
// and is released during the wait.
func (cn *conn) awaitSpace(ctx context.Context) error {
	for len(cn.out) > maxOut && cn.err == nil {
		if cn.spaceFreed == nil {
			cn.spaceFreed = make(chan struct{})
		}
		freed := cn.spaceFreed
		cn.mu.Unlock()
		select {
		case <-freed:
			cn.mu.Lock()
		case <-ctx.Done():
			cn.mu.Lock()
			return ctx.Err()
		}
	}
	return nil
}

// wakeSenders wakes the goroutines in awaitSpace. cn.mu must be held.
func (cn *conn) wakeSenders() {
	if cn.spaceFreed != nil {
		close(cn.spaceFreed)
		cn.spaceFreed = nil
	}
}

// giveUp queues an X request for each of oldConns, so that the server ignores requests that are
// still in transit on them. cn.mu must be held.
func (cn *conn) giveUp(oldConns []uint64) {
	for _, number := range oldConns {
		if _, done := cn.givenUp[number]; done || number == cn.number {
			continue
		}
		if len(cn.givenUp) >= maxGivenUp {
			clear(cn.givenUp)
		}
		cn.givenUp[number] = struct{}{}
		cn.out = wire.AppendRequest(cn.out, &wire.Request{Op: wire.OpGiveUp, N: number})
	}
}

// writeLoop writes the queued requests in batches until the connection is closed.
func (cn *conn) writeLoop() {
	for {
		select {
		case <-cn.wakeWriter:
		case <-cn.closed:
			return
		}
		// Let other callers queue their requests first, for fewer and larger writes.
		runtime.Gosched()
		for lines := cn.swapBuffers(); len(lines) > 0; lines = cn.swapBuffers() {
			if _, err := cn.sock.Write(lines); err != nil {
				cn.close(err)
				return
			}
		}
	}
}

// swapBuffers returns the queued bytes. They are valid until the next swapBuffers.
func (cn *conn) swapBuffers() []byte {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.out, cn.spare = cn.spare[:0], cn.out
	cn.writing = len(cn.spare) > 0
	cn.collecting.Store(false)
	cn.wakeSenders()
	return cn.spare
}
