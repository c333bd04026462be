package requestlock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// slowTry is how long a try may take, as in a failover, before the body is buffered anyway.
	slowTry = 50 * time.Millisecond
	// stalledRead is how long a refusal may wait for a caller that has stopped sending its body.
	stalledRead = time.Second
	// A body is kept in chunks that double in size, so a slow sender ties up little memory.
	minChunk, maxChunk = 512, 64 << 10
	// smallBody is how much of a body must arrive before its request asks for a slot.
	smallBody = 1 << 20
)

var (
	errBodyTooLarge = errors.New("the body is too large to wait for the lock (max_body)")
	errBuffersFull  = errors.New("the bodies of waiting requests fill their buffer (max_buffered)")
	errBadBody      = errors.New("cannot read the body")
)

// bodyBuffer reads the body of a waiting request. HTTP/1 notices that a caller has left only after
// the body. In HTTP/2, unread bodies would stall the other requests of their connection.
//
// The buffer takes the place of the body. When a handler reads it, it stops filling, and streams what it
// has not yet read. A nil buffer stands for no body.
type bodyBuffer struct {
	source  io.ReadCloser
	length  int64 // -1 if unknown
	visit   *visit
	limiter *Limiter
	// caller is whose share of max_buffered the body counts against.
	caller string
	// expectsContinue reports whether the caller has asked for 100 Continue.
	expectsContinue bool
	// The last read of source writes to arriving. That may happen in fill while a handler runs, so
	// handlers get trailer, which only their own read writes to.
	arriving, trailer http.Header
	// ctx ends with the visit, or when the body cannot be buffered. Its cause then says why.
	ctx  context.Context
	fail context.CancelCauseFunc
	// timer runs fill, which closes filled when it returns. arrived is closed after smallBody, or the end.
	timer           *time.Timer
	arrived, filled chan struct{}

	// mu guards the fields below.
	mu     sync.Mutex
	chunks net.Buffers
	// size is the number of bytes read, and charged is what the chunks add to the limiter's usage.
	size, charged int64
	// err ended the source. It is io.EOF for a complete body.
	err error
	// stopped is set when the wait has ended, and consumed when a handler has read.
	stopped, consumed bool
}

// newBodyBuffer makes a buffer the body of r. It begins to fill after slowTry, or at start. Pair it with
// settle.
func newBodyBuffer(v *visit, l *Limiter, caller string, r *http.Request) *bodyBuffer {
	b := &bodyBuffer{
		source: r.Body, length: r.ContentLength, visit: v, limiter: l, caller: caller,
		arriving: r.Trailer, trailer: r.Trailer.Clone(), arrived: make(chan struct{}), filled: make(chan struct{}),
	}
	b.expectsContinue = r.Header.Get("Expect") != "" || v.body() != nil && v.body().expectsContinue
	b.ctx, b.fail = context.WithCancelCause(v.ctx)
	if b.length > l.MaxBody {
		b.fail(errBodyTooLarge)
	}

	b.timer = time.AfterFunc(slowTry, b.fill)
	r.Body, r.Trailer = b, b.trailer
	return b
}

// start begins to fill the buffer.
func (b *bodyBuffer) start(r *http.Request) {
	if b == nil || b.ctx.Err() != nil {
		return
	}

	r.Header.Del("Expect") // The first read answers it.
	if b.timer.Stop() {
		go b.fill()
	}
}

func (b *bodyBuffer) fill() {
	defer close(b.filled)
	for room := b.makeRoom(nil); room != nil; {
		n, err := b.source.Read(room)
		b.add(room[:n], err)
		room = b.makeRoom(room[n:])
	}
}

// makeRoom returns the memory for the next read: the rest of the last chunk, or a new one. It returns
// nil if the filling is over.
func (b *bodyBuffer) makeRoom(rest []byte) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil || b.stopped || b.ctx.Err() != nil {
		return nil
	}
	if len(rest) > 0 {
		return rest
	}

	expected := b.limiter.MaxBody
	if b.length >= b.size {
		expected = b.length
	}
	size := min(b.size+minChunk, maxChunk, expected-b.size)
	if err := b.limiter.usage.takeBytes(b, size); err != nil {
		b.fail(err)
		return nil
	}

	b.charged += size
	return make([]byte, max(size, 1)) // It takes room for a byte to find the end.
}

// add stores the result of a read.
func (b *bodyBuffer) add(data []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	// Extend the last chunk if data follows it in memory, so that tiny reads cost nothing extra.
	if last := len(b.chunks) - 1; last >= 0 && len(b.chunks[last]) < cap(b.chunks[last]) {
		b.chunks[last] = b.chunks[last][:len(b.chunks[last])+len(data)]
	} else {
		b.chunks = append(b.chunks, data)
	}
	b.size += int64(len(data))
	b.err = err

	switch {
	case b.size > b.limiter.MaxBody:
		b.fail(errBodyTooLarge)
	case err != nil && err != io.EOF:
		b.fail(fmt.Errorf("%w: %w", errBadBody, err))
	case (err == io.EOF || b.size >= smallBody) && !isClosed(b.arrived):
		close(b.arrived)
	}
}

// stop ends the filling, after any read that is under way.
func (b *bodyBuffer) stop() {
	if b == nil {
		return
	}
	if b.timer.Stop() {
		close(b.filled)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
}

// interruptIfStalled ends the filling, by force if a caller that has got 100 Continue sends nothing for
// stalledRead. Go 1.27 sends that caller no response while a read waits. Call it only for an HTTP/1
// connection that closes after the response.
func (b *bodyBuffer) interruptIfStalled(w http.ResponseWriter) {
	if !b.expectsContinue {
		return
	}

	b.stop()
	select {
	case <-b.filled:
	case <-time.After(stalledRead):
		_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // Otherwise the server's timeouts apply.
	}
}

// is evaluates a condition on a buffer that exists, under mu.
func (b *bodyBuffer) is(condition func() bool) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return condition()
}

func (b *bodyBuffer) wasRead() bool { return b.is(func() bool { return b.consumed }) }

func (b *bodyBuffer) isIncomplete() bool { return b.is(func() bool { return b.err == nil }) }

func (b *bodyBuffer) isBroken() bool {
	return b.is(func() bool { return b.err != nil && b.err != io.EOF })
}

// Read returns the buffered bytes, and then the rest of the source.
func (b *bodyBuffer) Read(p []byte) (int, error) {
	b.stop()
	n, err := b.read(p)
	if err == io.EOF {
		maps.Copy(b.trailer, b.arriving)
	} else if err != nil {
		b.visit.cancelIfCallerLeft() // or reverse_proxy would blame its back end
	}
	return n, err
}

func (b *bodyBuffer) read(p []byte) (int, error) {
	if n, _ := b.readBuffered(p); n > 0 || len(p) == 0 {
		return n, nil
	}
	<-b.filled
	if n, err := b.readBuffered(p); n > 0 || err != nil {
		return n, err
	}

	n, err := b.source.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	return n, err
}

func (b *bodyBuffer) readBuffered(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.consumed = true
	n, _ := b.chunks.Read(p)
	if n == 0 {
		b.credit(b.charged)
		return 0, b.err
	}

	b.credit(min(int64(n), b.charged))
	return n, nil
}

// Close closes the source.
func (b *bodyBuffer) Close() error { return b.source.Close() }

// settle takes the buffer out of the limiter's usage. Its bytes stay readable for handle_errors.
func (b *bodyBuffer) settle() {
	b.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.credit(b.charged)
}

// credit takes n bytes out of the limiter's usage. The caller holds mu.
func (b *bodyBuffer) credit(n int64) {
	if n > 0 {
		b.charged -= n
		b.limiter.usage.returnBytes(b.caller, n)
	}
}
