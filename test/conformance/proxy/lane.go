package proxy

import (
	"io"
	"net"
	"slices"
	"time"
)

// lane is one direction of a connection.
type lane struct {
	conn *conn
	to   net.Conn
	wake chan struct{}
	// queue is on its way, and kept waits for a thaw.
	queue, kept []chunk
}

// chunk is one write.
type chunk struct {
	data string
	due  time.Time
	// end, if set, closes the connection after the write.
	end func() error
}

func (c chunk) isDelayed() bool { return c.due.After(time.Now()) }

func newLane(c *conn, to net.Conn) *lane {
	return &lane{conn: c, to: to, wake: make(chan struct{}, 1)}
}

func (l *lane) push(next chunk) {
	// The client's close must not overtake a held request, which is meant to arrive late.
	if l.conn.frozen || next.end != nil && l == l.conn.toNode && l.kept != nil {
		l.kept = append(l.kept, next)
		return
	}
	if l == l.conn.toClient && isHello(next.data) {
		l.conn.greeted = true
	}
	l.queue = append(l.queue, next)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// finish ends the lane. Lines that have passed still arrive, but delayed and kept ones do not.
func (l *lane) finish(end func() error) {
	if i := slices.IndexFunc(l.queue, chunk.isDelayed); i >= 0 {
		l.queue = l.queue[:i]
	}
	l.kept = nil
	l.push(chunk{end: end})
}

// deliver writes the queue until its end. It ignores errors, because the connection's reader gets
// them too.
func (l *lane) deliver() {
	for {
		next, alarm, ok := l.pop()
		if !ok {
			select {
			case <-l.wake:
			case <-alarm:
			}
			continue
		}
		if next.data != "" {
			_, _ = io.WriteString(l.to, next.data)
		}
		if next.end != nil {
			_ = next.end()
			return
		}
	}
}

// pop returns the first chunk if it is due, or an alarm if it is delayed.
func (l *lane) pop() (next chunk, alarm <-chan time.Time, ok bool) {
	l.conn.network.mu.Lock()
	defer l.conn.network.mu.Unlock()
	switch {
	case len(l.queue) == 0:
		return next, nil, false
	case l.queue[0].isDelayed():
		return next, time.After(time.Until(l.queue[0].due)), false
	}
	next, l.queue = l.queue[0], l.queue[1:]
	return next, nil, true
}
