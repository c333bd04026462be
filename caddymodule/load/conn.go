package load

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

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
	// Prefix starts every key. Keys are KeyLength bytes longer and must fit the server's limit.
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
func NewConn(conn net.Conn, c ConnConfig) (*Conn, error) {
	if c.Number < 0 || c.Number >= MaxConns {
		return nil, fmt.Errorf("connection number %d is not in the range 0 to %d", c.Number, MaxConns-1)
	}
	if c.Slots < 1 || c.Slots > MaxSlots {
		return nil, fmt.Errorf("connection %d: slots must be 1 to %d, got %d", c.Number, MaxSlots, c.Slots)
	}
	buffer := min(c.Slots*wire.MaxLine, maxConnBuffer)
	l := &Conn{
		conn:        conn,
		readGrant:   c.ReadGrant,
		slots:       make([]Slot, c.Slots),
		acquireHead: acquireHead(c.Lease),
		out:         make([]byte, 0, buffer),
		in:          make([]byte, buffer),
	}
	for i := range l.slots {
		l.slots[i] = Slot{index: i, key: newKey(c.Prefix, c.Number, i)}
	}
	return l, nil
}

func acquireHead(lease time.Duration) []byte {
	line := wire.AppendRequest(nil, &wire.Request{Op: wire.OpAcquire, Lease: lease, Wait: wire.Forever})
	return bytes.TrimSuffix(line, []byte("\n"))
}

// Conn returns the underlying connection, so that the caller can set deadlines.
func (l *Conn) Conn() net.Conn { return l.conn }

// Slots returns the number of slots.
func (l *Conn) Slots() int { return len(l.slots) }

// Count records one completed unit of the script's work.
func (l *Conn) Count() { l.units.Add(1) }

// Units returns the count since Run began. It is safe for concurrent use.
func (l *Conn) Units() int64 { return l.units.Load() }

// Latency returns the request latencies of the last Run. Read it only after Run has returned.
func (l *Conn) Latency() *Histogram { return &l.latency }

// Run executes a script until all slots are done. It fails immediately on a wrong reply or a broken
// connection. On a [RefusedError] or [MovedError] it first releases its locks. The connection must
// not be reused after a failure.
func (l *Conn) Run(p Script) error {
	l.units.Store(0)
	l.latency = Histogram{}
	err := l.run(p)
	if l.refused != nil {
		return l.refused
	}
	return err
}

func (l *Conn) run(p Script) error {
	l.now = sinceEpoch()
	for i := range l.slots {
		l.slots[i].answered = noOp
		if err := p.Next(l, &l.slots[i]); err != nil {
			return err
		}
	}
	err := l.flush()
	if conn, ok := l.conn.(loopConn); ok && err == nil && l.waiting > 0 {
		tryRead := conn.TryRead
		conn.Serve(func() (more bool) {
			// This blocks if the server does not read. Another goroutine then takes over the loop.
			err = l.step(p, tryRead)
			return err == nil && l.waiting > 0
		})
	}
	// After an event loop, requests remain only if the deadline has passed, which Read reports.
	for read := l.conn.Read; err == nil && l.waiting > 0; {
		err = l.step(p, read)
	}
	return err
}

// loopConn is the part of eventloop.Conn that this package uses.
type loopConn interface {
	Serve(ready func() (more bool))
	TryRead(p []byte) (n int, err error)
}

// step handles the replies from one read and sends the resulting requests.
func (l *Conn) step(p Script, read func([]byte) (int, error)) error {
	if err := l.receive(p, read); err != nil {
		return err
	}
	return l.flush()
}

// Acquire sends an acquire for the slot's key. It does nothing after a rejected request.
func (l *Conn) Acquire(s *Slot) {
	if l.refused != nil {
		return
	}
	l.out = append(l.out, l.acquireHead...)
	l.request(s, wire.OpAcquire)
}

// Release sends a release with the slot's key and token.
func (l *Conn) Release(s *Slot) {
	l.out = append(l.out, "R "...)
	l.out = append(l.out, s.Token()...)
	l.out = append(l.out, ' ')
	l.request(s, wire.OpRelease)
}

// request ends a line with the slot's key.
func (l *Conn) request(s *Slot, op wire.Op) {
	l.out = append(l.out, s.key...)
	l.out = append(l.out, '\n')
	s.sent, s.awaits = l.now, op
	l.waiting++
}

func (l *Conn) flush() error {
	if len(l.out) == 0 {
		return nil
	}
	_, err := l.conn.Write(l.out)
	l.out = l.out[:0]
	if err != nil {
		return fmt.Errorf("sending requests: %w", err)
	}
	return nil
}

func (l *Conn) receive(p Script, read func([]byte) (int, error)) error {
	n, err := read(l.in[l.unread:])
	if err != nil {
		return fmt.Errorf("reading replies, with %d outstanding: %w", l.waiting, err)
	}
	l.now = sinceEpoch()
	rest := l.in[:l.unread+n]
	for {
		end := bytes.IndexByte(rest, '\n')
		if end < 0 {
			break
		}
		if err := l.handleReply(rest[:end], p); err != nil {
			return err
		}
		rest = rest[end+1:]
	}
	l.unread = copy(l.in, rest)
	if l.unread == len(l.in) {
		return fmt.Errorf("reading replies: %w", io.ErrShortBuffer)
	}
	return nil
}
