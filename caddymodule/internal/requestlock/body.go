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
	// A body is kept in chunks that double in size, so a slow sender ties up little memory.
	minChunk, maxChunk = 512, 64 << 10
)

var (
	errBodyTooLarge = errors.New("the body is too large to wait for the lock (max_body)")
	errBuffersFull  = errors.New("the bodies of waiting requests fill their buffer (max_buffered)")
	errBadBody      = errors.New("cannot read the body")
)

// bodyBuffer reads the body of a waiting request. HTTP/1 notices that a caller has left only after
// the body. In HTTP/2, unread bodies would stall the other requests of their connection.
//
// The request keeps its place in the queue while its body arrives. After the grant, the buffer takes
// the place of the body, and streams what it has not yet read.
type bodyBuffer struct {
	source  io.ReadCloser
	length  int64 // -1 if unknown
	limiter *Limiter
	// The last read of source writes to arriving. That may happen in fill while a handler runs, so
	// handlers get trailer, which only their own read writes to.
	arriving, trailer http.Header
	// ctx ends with the visit, or when the body cannot be buffered.
	ctx  context.Context
	fail context.CancelCauseFunc
	// timer runs fill, which closes filled when it returns.
	timer  *time.Timer
	filled chan struct{}

	// mu guards the fields below.
	mu     sync.Mutex
	chunks net.Buffers
	// size is the number of bytes read, and charged is what they still add to the limiter's usage.
	size, charged int64
	// err ended the source. It is io.EOF for a complete body.
	err error
	// stopped is set when the wait has ended, and settled when the visit has.
	stopped, settled bool
}

// newBodyBuffer returns a buffer that begins to fill after slowTry, or at start. Pair it with stop
// and settle.
func newBodyBuffer(ctx context.Context, l *Limiter, r *http.Request) *bodyBuffer {
	b := &bodyBuffer{source: r.Body, length: r.ContentLength, limiter: l, filled: make(chan struct{})}
	b.arriving, b.trailer = r.Trailer, r.Trailer.Clone()
	b.ctx, b.fail = context.WithCancelCause(ctx)
	b.timer = time.AfterFunc(slowTry, b.fill)
	return b
}

// start begins to fill the buffer. It returns a context whose cause says why the request cannot wait.
func (b *bodyBuffer) start() context.Context {
	if b.length > b.limiter.MaxBody {
		b.fail(errBodyTooLarge)
	} else if b.timer.Stop() {
		go b.fill()
	}
	return b.ctx
}

func (b *bodyBuffer) fill() {
	defer close(b.filled)
	if b.length > b.limiter.MaxBody {
		return
	}
	var room []byte
	for size := minChunk; ; {
		if len(room) == 0 {
			room, size = make([]byte, size), min(2*size, maxChunk)
		}
		n, err := b.source.Read(room)
		if !b.add(room[:n], err) {
			return
		}
		room = room[n:]
	}
}

// add stores the result of a read, and reports whether to read on.
func (b *bodyBuffer) add(data []byte, err error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	// Extend the last chunk if data follows it in memory, so that tiny reads cost nothing extra.
	if last := len(b.chunks) - 1; last >= 0 && len(b.chunks[last]) < cap(b.chunks[last]) {
		b.chunks[last] = b.chunks[last][:len(b.chunks[last])+len(data)]
	} else {
		b.chunks = append(b.chunks, data)
	}
	n := int64(len(data))
	b.size, b.err = b.size+n, err
	switch total := b.charge(n); {
	case b.size > b.limiter.MaxBody:
		b.fail(errBodyTooLarge)
	case total > b.limiter.MaxBuffered && n > 0:
		b.fail(errBuffersFull)
	case err != nil && err != io.EOF:
		b.fail(fmt.Errorf("%w: %w", errBadBody, err))
	}
	return err == nil && !b.stopped && b.ctx.Err() == nil
}

// stop ends the filling. If that has begun, b becomes the body of r. b may be nil.
func (b *bodyBuffer) stop(r *http.Request) {
	if b == nil {
		return
	}
	if b.timer.Stop() {
		close(b.filled)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	r.Body, r.Trailer = b, b.trailer
	if b.length <= b.limiter.MaxBody {
		r.Header.Del("Expect") // The first read has answered it.
	}
}

// isFilling reports whether a read of the source is still under way.
func (b *bodyBuffer) isFilling() bool {
	select {
	case <-b.filled:
		return false
	default:
		return true
	}
}

// Read returns the buffered bytes, and then the rest of the source.
func (b *bodyBuffer) Read(p []byte) (int, error) {
	n, err := b.read(p)
	if err == io.EOF {
		maps.Copy(b.trailer, b.arriving)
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
	return b.source.Read(p)
}

func (b *bodyBuffer) readBuffered(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, _ := b.chunks.Read(p)
	if n == 0 {
		return 0, b.err
	}
	b.charge(-int64(n))
	return n, nil
}

// Close closes the source.
func (b *bodyBuffer) Close() error { return b.source.Close() }

// settle takes the buffer out of the limiter's usage. Its bytes stay readable for handle_errors.
func (b *bodyBuffer) settle() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.charge(-b.charged)
	b.settled = true
}

// charge adds n bytes to the limiter's usage, and returns the total. The caller holds mu.
func (b *bodyBuffer) charge(n int64) int64 {
	if b.settled {
		return 0
	}
	b.charged += n
	return b.limiter.usage.bytes.Add(n)
}
