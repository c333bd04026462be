package replication

import (
	"net"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// disown makes sure that nothing from this connection is applied from now on.
// It may be called while the connection's handler is at work.
func (c *Conn) disown(now lockcore.Instant) {
	c.gone.Store(true)
	c.abort()
	c.leaveShards(now)
}

// abort makes every read and write of the connection fail, so that its handler
// ends. It does not block, whatever the connection is made of, so it may be
// called under a shard's mutex.
func (c *Conn) abort() {
	c.aborted.Store(true)
	c.cut(net.Conn.SetDeadline)
	c.makeRoom()
}

// finish lets the handler end: it reads nothing more, but what it has decided
// goes out.
func (c *Conn) finish() {
	c.finished.Store(true)
	c.cut(net.Conn.SetReadDeadline)
	c.makeRoom()
}

// cut sets a deadline that has passed, unless the socket was given back.
func (c *Conn) cut(setDeadline func(net.Conn, time.Time) error) {
	c.lent.Lock()
	defer c.lent.Unlock()
	if !c.givenBack {
		_ = setDeadline(c.sock, longAgo)
	}
}

// giveBack makes sure that nobody uses the socket from now on.
func (c *Conn) giveBack() {
	c.out.close()
	c.lent.Lock()
	defer c.lent.Unlock()
	c.givenBack = true
	if c.looped != nil {
		_ = c.looped.Close() // Its owner has closed only what it was before.
	}
}

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// leaveShards takes the connection out of every queue: what can be repeated
// goes away for the grace, the rest ends. Nothing is queued for it meanwhile: it
// is gone, or is not read any more.
func (c *Conn) leaveShards(now lockcore.Instant) {
	for i := range c.node.shards {
		for c.leave(&c.node.shards[i], now) {
		}
	}
}

// leave takes the connection out of a shard, a part of its acquires at a time. It
// returns true while there are more.
func (c *Conn) leave(s *shard, now lockcore.Instant) bool {
	at, ok := s.lock(now)
	if !ok {
		if s.table.Waits(c) {
			s.departed = append(s.departed, c)
		}
		s.mu.Unlock()
		return false
	}
	effects := s.table.Disconnect(at, c)
	more := s.table.Waits(c)
	s.unlock(effects, nil)
	return more
}

// hasWaited reports whether an acquire was ever queued. Once the connection is gone,
// none will be after it.
func (c *Conn) hasWaited() bool {
	c.busy.Lock()
	defer c.busy.Unlock()
	return c.waited
}
