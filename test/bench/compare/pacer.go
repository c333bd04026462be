package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/eventloop"
)

var errNoEventLoop = errors.New("acquires at even times need an event loop, which only Linux has")

// pacer lets the lanes of its connections acquire at even times, in turn. They run in event
// loops, for a load generator of many threads makes others late.
type pacer struct {
	conns []*pacedConn
	// timer is for when the loops have nothing else to do.
	timer eventloop.Conn
	step  time.Duration

	mu   sync.Mutex
	next int       // whose turn it is
	due  time.Time // is when
}

// dialBy returns what opens connections that wait for the pacer.
func (p *pacer) dialBy(dial dialer) dialer {
	return func(ctx context.Context, w load.Workload) (net.Conn, error) {
		conn, err := dial(ctx, w)
		if err != nil {
			return nil, err
		}
		served, is := conn.(loopedConn)
		if !is {
			conn.Close()
			return nil, errNoEventLoop
		}
		p.conns = append(p.conns, &pacedConn{loopedConn: served, pacer: p})
		return p.conns[len(p.conns)-1], nil
	}
}

// start has the first connection's turn come at a time, and each other one a step later than
// the one before.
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

// catchUp gives all their turn for whom it is time.
func (p *pacer) catchUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; time.Since(p.due) >= 0; p.due = p.due.Add(p.step) {
		p.conns[p.next].tick()
		p.next = (p.next + 1) % len(p.conns)
	}
}

// loopedConn is a connection whose lane runs in an event loop.
type loopedConn interface {
	net.Conn
	Serve(ready func() (more bool))
	TryRead(p []byte) (n int, err error)
}

// pacedConn keeps each acquire of its lane until a tick has come for it. The lane has one slot.
type pacedConn struct {
	loopedConn
	pacer *pacer

	// mu is for turns, which may come from another loop.
	mu      sync.Mutex
	acquire []byte // waits for a tick
	ticks   int    // have come while the lane was busy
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

// TryRead reads an answer. Whoever's turn comes while there are many is not to wait for all of
// them: the server would wait, too, and then answer all at once again.
func (c *pacedConn) TryRead(p []byte) (int, error) {
	c.pacer.catchUp()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loopedConn.TryRead(p)
}

// tick sends the acquire that is due, or lets the next one go at once.
func (c *pacedConn) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.acquire) == 0 {
		c.ticks++
		return
	}
	_, _ = c.loopedConn.Write(c.acquire) // If the connection is broken the lane reads that.
	c.acquire = c.acquire[:0]
}
