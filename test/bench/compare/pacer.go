package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

var errNoEventLoop = errors.New("paced acquires need an event loop, which only Linux has")

// pacer lets its connections send acquires in turn, at a fixed rate. It runs in the event loops,
// because a load generator with many threads would delay the server.
type pacer struct {
	conns []*pacedConn
	// timer wakes the pacer when the loops are idle.
	timer eventloop.Conn
	step  time.Duration

	mu   sync.Mutex
	next int       // the connection with the next turn
	due  time.Time // the time of that turn
}

// wrap returns a dialer whose connections are paced.
func (p *pacer) wrap(dial dialer) dialer {
	return func(ctx context.Context, w load.Workload) (net.Conn, error) {
		conn, err := dial(ctx, w)
		if err != nil {
			return nil, err
		}
		served, ok := conn.(loopedConn)
		if !ok {
			conn.Close()
			return nil, errNoEventLoop
		}
		p.conns = append(p.conns, &pacedConn{loopedConn: served, pacer: p})
		return p.conns[len(p.conns)-1], nil
	}
}

// start schedules the first turn, and one more after each step.
func (p *pacer) start(first time.Time, step time.Duration) error {
	p.due, p.step = first, step
	timer, err := newTimer(max(time.Until(first), 1), step)
	if err != nil {
		return err
	}
	if p.timer = eventloop.Move(timer); p.timer == nil {
		timer.Close()
		return errNoEventLoop
	}
	go p.timer.Serve(func() (more bool) {
		_, _ = p.timer.TryRead(make([]byte, timerBytes))
		p.catchUp()
		return true
	})
	return nil
}

func (p *pacer) stop() { _ = p.timer.Close() }

// catchUp runs all turns that are due.
func (p *pacer) catchUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; time.Since(p.due) >= 0; p.due = p.due.Add(p.step) {
		p.conns[p.next].tick()
		p.next = (p.next + 1) % len(p.conns)
	}
}

// loopedConn is a connection that is served by an event loop.
type loopedConn interface {
	net.Conn
	Serve(ready func() (more bool))
	TryRead(p []byte) (n int, err error)
}

// pacedConn delays each acquire until its tick. It supports one request in flight.
type pacedConn struct {
	loopedConn
	pacer *pacer

	// mu guards against ticks from another event loop.
	mu      sync.Mutex
	acquire []byte // waits for a tick
	ticks   int    // ticks that arrived while the connection was busy
}

func (c *pacedConn) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if line[0] == byte(wire.OpAcquire) {
		if c.ticks == 0 {
			c.acquire = append(c.acquire, line...)
			return len(line), nil
		}
		c.ticks--
	}
	return c.loopedConn.Write(line)
}

// TryRead runs the turns that are due before it reads. Otherwise they would wait for a whole batch
// of replies, and reach the server as another batch.
func (c *pacedConn) TryRead(p []byte) (int, error) {
	c.pacer.catchUp()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loopedConn.TryRead(p)
}

// tick sends the delayed acquire, or lets the next one pass at once.
func (c *pacedConn) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.acquire) == 0 {
		c.ticks++
		return
	}
	_, _ = c.loopedConn.Write(c.acquire) // The next read reports a broken connection.
	c.acquire = c.acquire[:0]
}
