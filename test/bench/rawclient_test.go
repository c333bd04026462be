package bench

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/workload"
)

// rawClient is the minimal client that lets many goroutines share connections. It does not renew,
// reconnect or watch contexts, so it is the baseline for the cost of those features.
type rawClient struct {
	conns []*rawConn
	next  atomic.Uint64
}

// rawConn is a connection with one goroutine that writes and one that reads.
type rawConn struct {
	net.Conn
	wake  chan struct{} // there is something to write
	ended chan struct{} // closed by the reader

	mu      sync.Mutex
	out     []byte
	tag     uint64 // the last one used
	pending map[uint64]*rawCall
	err     error // why the connection has failed
}

// rawCall is a request in flight. A goroutine reuses it for its next request.
type rawCall struct {
	key   []byte
	reply chan rawReply
}

type rawReply struct {
	kind  wire.Kind
	token uint64
	err   error
}

var rawCalls = sync.Pool{New: func() any { return &rawCall{reply: make(chan rawReply, 1)} }}

// dialRaw opens connections that are closed when the benchmark ends.
func dialRaw(b *testing.B, addr string, connections int) workload.PairFunc {
	b.Helper()
	c := &rawClient{}
	for i := range connections {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			b.Fatalf("opening connection %d of %d: %v", i+1, connections, err)
		}
		c.conns = append(c.conns, startRawConn(b, conn))
	}
	return c.pair
}

func startRawConn(tb testing.TB, conn net.Conn) *rawConn {
	c := &rawConn{
		Conn:    conn,
		wake:    make(chan struct{}, 1),
		ended:   make(chan struct{}),
		pending: map[uint64]*rawCall{},
	}
	var running sync.WaitGroup
	running.Go(c.write)
	running.Go(c.read)
	tb.Cleanup(func() {
		c.Close()
		running.Wait()
	})
	return c
}

// pair is a workload.PairFunc. It checks ctx only at the start.
func (c *rawClient) pair(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	conn := c.conns[c.next.Add(1)%uint64(len(c.conns))]
	call := rawCalls.Get().(*rawCall)
	defer rawCalls.Put(call)
	call.key = append(call.key[:0], key...)
	token, err := conn.roundTrip(call, wire.Request{Op: wire.OpAcquire, Lease: lease, Wait: wire.Forever}, wire.KindGranted)
	if err != nil {
		return fmt.Errorf("acquiring %q: %w", key, err)
	}
	released, err := conn.roundTrip(call, wire.Request{Op: wire.OpRelease, Token: token}, wire.KindReleased)
	if err == nil && (token == 0 || released != token) {
		err = fmt.Errorf("token %d was granted, %d was released", token, released)
	}
	if err != nil {
		return fmt.Errorf("releasing %q: %w", key, err)
	}
	return nil
}

// roundTrip sends a request for the call's key and returns the token in the reply.
func (c *rawConn) roundTrip(call *rawCall, r wire.Request, want wire.Kind) (uint64, error) {
	if err := c.send(call, &r); err != nil {
		return 0, err
	}
	a := <-call.reply
	if a.err == nil && a.kind != want {
		a.err = fmt.Errorf("got a reply of kind %c, want %c", a.kind, want)
	}
	return a.token, a.err
}

func (c *rawConn) send(call *rawCall, r *wire.Request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	c.tag++
	r.Tag, r.Key = c.tag, call.key
	c.pending[c.tag] = call
	c.out = wire.AppendRequest(c.out, r)
	select {
	case c.wake <- struct{}{}:
	default:
	}
	return nil
}

// write sends the buffered requests. It yields first, so that the goroutines that the reader has
// just woken can add their requests to the same write. Without that, a pair costs three times the
// CPU time.
func (c *rawConn) write() {
	var spare []byte
	for {
		select {
		case <-c.wake:
		case <-c.ended:
			return
		}
		runtime.Gosched()
		c.mu.Lock()
		lines := c.out
		c.out = spare[:0]
		c.mu.Unlock()
		if _, err := c.Write(lines); err != nil {
			c.Close()
			return
		}
		spare = lines
	}
}

// read dispatches replies until the connection fails, and then fails the pending calls.
func (c *rawConn) read() {
	defer close(c.ended)
	in := bufio.NewReaderSize(c, 64<<10)
	for {
		line, err := in.ReadSlice('\n')
		if err == nil {
			err = c.dispatch(line[:len(line)-1])
		}
		if err != nil {
			c.fail(fmt.Errorf("reading replies: %w", err))
			return
		}
	}
}

func (c *rawConn) dispatch(line []byte) error {
	var r wire.Reply
	if err := wire.ParseReply(line, &r); err != nil {
		return err
	}
	c.mu.Lock()
	call := c.pending[r.Tag]
	matches := call != nil && string(r.Key) == string(call.key)
	if matches {
		delete(c.pending, r.Tag)
	}
	c.mu.Unlock()
	if !matches {
		return fmt.Errorf("reply %q matches no request", line)
	}
	call.reply <- rawReply{kind: r.Kind, token: r.Token}
	return nil
}

func (c *rawConn) fail(err error) {
	c.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	for _, call := range c.pending {
		call.reply <- rawReply{err: err}
	}
	clear(c.pending)
}
