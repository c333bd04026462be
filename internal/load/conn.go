package load

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxConnBuffer caps a connection's buffers. Connections with few slots get smaller ones, because
// there may be thousands of them.
const maxConnBuffer = 64 << 10

// ConnConfig configures a [Conn].
type ConnConfig struct {
	// Number is part of every key, and ranges from 0 to MaxConns-1. Connections with the same
	// number contend for the same keys.
	Number int
	// Slots is how many requests are in flight, from 1 to MaxSlots.
	Slots int
	// Prefix starts every key. Keys are 16 bytes longer and must fit the server's limit.
	Prefix string
	// Lease is the lease of every acquire, at least 1ms. Acquires wait without limit.
	Lease time.Duration
	// ReadGrant, if set, validates the text between op and key in the reply to an acquire, and
	// returns the token to release. It supports stand-ins such as an echo server. It must not
	// retain text.
	ReadGrant func(text []byte) (token []byte, ok bool)
}

// Conn is one load connection with its slots. Only one goroutine may run it at a time. Its request
// loop does not allocate.
type Conn struct {
	conn      net.Conn
	readGrant func(text []byte) (token []byte, ok bool)
	slots     []Slot
	waiting   int   // number of requests in flight
	refused   error // the first refusal; nothing is acquired after it
	failure   error // the wrong reply or I/O error that ended Run
	last      token // token of the latest grant

	acquireHead []byte // an acquire up to its key
	out         []byte
	in          []byte
	unread      int // in[:unread] is the start of a line not yet complete

	now     time.Duration // time of the latest read, since epoch
	units   atomic.Int64
	latency Histogram
}

var epoch = time.Now()

func sinceEpoch() time.Duration { return time.Since(epoch) }

// NewConn wraps an unused connection. The caller remains responsible for closing it.
func NewConn(conn net.Conn, config ConnConfig) (*Conn, error) {
	if config.Number < 0 || config.Number >= MaxConns {
		return nil, fmt.Errorf("connection number %d is not in the range 0 to %d", config.Number, MaxConns-1)
	}
	if config.Slots < 1 || config.Slots > MaxSlots {
		return nil, fmt.Errorf("connection %d: slots must be 1 to %d, got %d", config.Number, MaxSlots, config.Slots)
	}
	buffer := min(config.Slots*wire.MaxLine, maxConnBuffer)
	c := &Conn{
		conn:        conn,
		readGrant:   config.ReadGrant,
		slots:       make([]Slot, config.Slots),
		acquireHead: acquireHead(config.Lease),
		out:         make([]byte, 0, buffer),
		in:          make([]byte, buffer),
	}
	for i := range c.slots {
		c.slots[i] = Slot{index: i, key: newKey(config.Prefix, config.Number, i)}
	}
	return c, nil
}

func acquireHead(lease time.Duration) []byte {
	line := wire.AppendRequest(nil, &wire.Request{Op: wire.OpAcquire, Lease: lease, Wait: wire.Forever})
	return bytes.TrimSuffix(line, []byte("\n"))
}

// Conn returns the underlying connection, so that the caller can set deadlines.
func (c *Conn) Conn() net.Conn { return c.conn }

// Slots returns the number of slots.
func (c *Conn) Slots() int { return len(c.slots) }

// Count records one completed unit of the script's work.
func (c *Conn) Count() { c.units.Add(1) }

// Units returns the count since Run began. It is safe for concurrent use.
func (c *Conn) Units() int64 { return c.units.Load() }

// Latency returns the request latencies of the last Run. Read it only after Run has returned.
func (c *Conn) Latency() *Histogram { return &c.latency }

// Run executes a script until all slots are done. It fails immediately on a wrong reply or a broken
// connection. On a [RefusedError] or [MovedError] it first releases its locks. The connection must
// not be reused after a failure.
func (c *Conn) Run(script Script) error {
	c.units.Store(0)
	c.latency = Histogram{}
	c.failure = c.run(script)
	return cmp.Or(c.refused, c.failure)
}

func (c *Conn) run(script Script) error {
	c.now = sinceEpoch()
	for i := range c.slots {
		c.slots[i].answered = noOp
		if err := script.Next(c, &c.slots[i]); err != nil {
			return err
		}
	}
	err := c.flush()
	if conn, ok := c.conn.(loopConn); ok && err == nil && c.waiting > 0 {
		tryRead := conn.TryRead
		conn.Serve(func() (more bool) {
			// This blocks if the server does not read. Another goroutine then takes over the loop.
			err = c.step(script, tryRead)
			return err == nil && c.waiting > 0
		})
	}
	// After an event loop, requests remain only if the deadline has passed, which Read reports.
	for read := c.conn.Read; err == nil && c.waiting > 0; {
		err = c.step(script, read)
	}
	return err
}

// loopConn is the part of eventloop.Conn that this package uses. A caller may wrap a connection in
// a type that has only these methods.
type loopConn interface {
	Serve(ready func() (more bool))
	TryRead(p []byte) (n int, err error)
}

var _ loopConn = eventloop.Conn(nil)

// step handles the replies from one read and sends the resulting requests.
func (c *Conn) step(script Script, read func([]byte) (int, error)) error {
	if err := c.receive(script, read); err != nil {
		return err
	}
	return c.flush()
}

// Acquire sends an acquire for the slot's key. It does nothing after a rejected request.
func (c *Conn) Acquire(s *Slot) {
	if c.refused != nil {
		return
	}
	c.out = append(c.out, c.acquireHead...)
	c.request(s, wire.OpAcquire)
}

// Release sends a release with the slot's key and token.
func (c *Conn) Release(s *Slot) {
	c.out = append(c.out, "R "...)
	c.out = append(c.out, s.Token()...)
	c.out = append(c.out, ' ')
	c.request(s, wire.OpRelease)
}

// request ends a line with the slot's key.
func (c *Conn) request(s *Slot, op wire.Op) {
	c.out = append(c.out, s.key...)
	c.out = append(c.out, '\n')
	s.sent, s.awaits = c.now, op
	c.waiting++
}

func (c *Conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	_, err := c.conn.Write(c.out)
	c.out = c.out[:0]
	if err != nil {
		return fmt.Errorf("sending requests: %w", err)
	}
	return nil
}

func (c *Conn) receive(script Script, read func([]byte) (int, error)) error {
	n, err := read(c.in[c.unread:])
	if err != nil {
		return fmt.Errorf("reading replies, with %d outstanding: %w", c.waiting, err)
	}
	c.now = sinceEpoch()
	rest := c.in[:c.unread+n]
	for {
		end := bytes.IndexByte(rest, '\n')
		if end < 0 {
			break
		}
		if err := c.handleReply(rest[:end], script); err != nil {
			return err
		}
		rest = rest[end+1:]
	}
	c.unread = copy(c.in, rest)
	if c.unread == len(c.in) {
		return fmt.Errorf("reading replies: %w", io.ErrShortBuffer)
	}
	return nil
}

// Dial connects to a server, with TLS if config is not nil. It moves the connection to an event
// loop where possible, which leaves more CPU to a server on the same machine.
func Dial(ctx context.Context, dialer *net.Dialer, network, addr string, config *tls.Config) (net.Conn, error) {
	conn, err := dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	if config != nil {
		if conn, err = eventloop.Secure(ctx, conn, addr, config); err != nil {
			return nil, err
		}
	}
	if moved := eventloop.Move(conn); moved != nil {
		return moved, nil
	}
	return conn, nil
}
