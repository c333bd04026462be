package client

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// monitor runs the timers of a connection. It sends pings and enforces the deadlines of calls. It
// closes the connection when the client shuts down, when draining is complete, or when a ping times
// out, because a vanished server sends no reset.
func (cn *conn) monitor() {
	c := cn.link.client
	p := pinger{conn: cn, interval: int64(c.opts.pingInterval), timeout: int64(c.opts.pingTimeout), sent: never}
	p.next = c.now() + p.interval

	// Each pause gets a new timer. Resetting one makes the runtime sort all its timers again, and every
	// held lock has one.
	var pause time.Duration
	for {
		select {
		case <-cn.closed:
			return
		case <-c.lifetime.Done():
			cn.close(ErrClosed)
			return
		case <-cn.wakeMonitor:
		case <-time.After(pause):
		}
		if cn.drained() {
			cn.close(errActiveChanged)
			return
		}
		now := c.now()
		if !p.check(now) {
			cn.close(fmt.Errorf("the server was silent for %s after a ping", c.opts.pingTimeout))
			return
		}
		pause = time.Duration(min(p.due(), cn.scanPending(now)) - now)
	}
}

// drained reports whether a draining connection has no pending calls left.
func (cn *conn) drained() bool { return cn.draining.Load() && !cn.hasPending() }

// never is an instant that has not occurred.
const never = -1

// pinger schedules the pings of a connection.
type pinger struct {
	conn              *conn
	interval, timeout int64
	next              int64 // when to ping
	sent              int64 // when the oldest unanswered ping was sent, or never
}

// check reports whether the connection is alive, and sends a ping if one is due. Any received byte
// serves as the reply to a ping.
func (p *pinger) check(now int64) bool {
	if p.sent != never && p.conn.lastRead.Load() >= p.sent {
		p.sent = never
	}
	if p.sent != never && now-p.sent >= p.timeout {
		return false
	}
	if now >= p.next {
		p.conn.ping(now)
		p.next = now + p.interval
		if p.sent == never {
			p.sent = now
		}
	}
	return true
}

// due returns when check must run next.
func (p *pinger) due() int64 {
	if p.sent != never {
		return min(p.next, p.sent+p.timeout)
	}
	return p.next
}

// ping queues a ping, unless the write buffer is full. The replies to the queued requests then show
// that the server is alive.
func (cn *conn) ping(now int64) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.out) > maxOut {
		return
	}
	req := wire.Request{Op: wire.OpPing, Tag: cn.link.client.newTag()}
	cn.appendRequest(&req)
	if cn.pingTag == 0 {
		cn.pingTag, cn.pingAt = req.Tag, now
	}
}

// handlePong records the reply to a ping. cn.mu must be held.
func (cn *conn) handlePong(tag uint64) {
	if tag == cn.pingTag {
		cn.noteEcho(cn.pingAt)
		cn.pingTag = 0
	}
}

// scanPending fails or notifies the calls that have passed their deadline, and sends
// eventWatchContext where it is due. It returns when to scan again.
func (cn *conn) scanPending(now int64) int64 {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if now < cn.nextScan {
		return cn.nextScan
	}
	cn.nextScan = noLimit
	for tag, cl := range cn.pending {
		switch {
		case cl.deadline > now:
		case cl.staysPending:
			cl.deadline = noLimit
			cl.events <- eventLate
		default:
			delete(cn.pending, tag)
			cl.fail(errLate)
			continue
		}
		if cl.owesWatchEvent && cl.sent+int64(scanInterval) <= now {
			cl.owesWatchEvent = false
			cl.events <- eventWatchContext
		}
		cn.nextScan = min(cn.nextScan, max(cl.due(), now+int64(scanInterval)))
	}
	return cn.nextScan
}

// due returns when scanPending must next look at the call.
func (cl *call) due() int64 {
	if cl.owesWatchEvent {
		return min(cl.deadline, cl.sent+int64(scanInterval))
	}
	return cl.deadline
}
