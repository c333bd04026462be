package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// witness is a client whose locks outlast the run. Each has a key of its own, so a lock that is missing
// was lost. No partition affects the witness, so it also gets grants from a node that is cut off.
type witness struct {
	machine
	asked int
	// locks are the answered grants and renewals of the keys that it has not tried to release.
	locks []*witnessed
	// released are the locks whose release was confirmed.
	released []*witnessed
}

// witnessed is a grant or a renewal that the witness was told of.
type witnessed struct {
	key     string
	token   uint64
	renewal bool
	// from is the process that answered, and generation the one that it had then.
	from       *process
	generation uint64
	// askedAt is the time of the request, from which the holder counts its lease.
	askedAt time.Duration
	// lacking is set once a running node lacked the lock when another ended, or began to serve without it.
	lacking bool
	// unaware are the hosts that have started with no way to know of the lock, and have not had it since.
	unaware []*host
	// untraceable reports whether a host has taken the lock with it, and givenUp whether the recovery of a
	// quorum has left it behind.
	untraceable, givenUp bool
	// unrecorded reports whether the process that answered has ended while no manifest named its generation.
	unrecorded bool
	// unsaved reports whether a private node has answered while its disk took no writes.
	unsaved bool
	// keepers are the hosts whose process ended while it had the lock.
	keepers []*host
	// reported is set once an operator was told of a loss that may include this lock.
	reported bool
	// refused is set once a node has refused to renew the lock.
	refused bool
}

const (
	// firstLease, and the time that a renewal adds, are longer than all steps of the wall clock in a run.
	firstLease, renewedLease = 11 * time.Hour, 23 * time.Hour
	// maxWitnessed keeps the copies small enough for the slowest links.
	maxWitnessed = 16
)

func (l *witnessed) heldAt(p *process) bool {
	held, _, _ := p.node.Lock(l.key)
	return held.Token == l.token && (!l.renewal || held.Left > firstLease)
}

func (l *witnessed) lease() time.Duration {
	if l.renewal {
		return renewedLease
	}
	return firstLease
}

func (l *witnessed) String() string {
	if l.renewal {
		return "the answered renewal of " + l.key
	}
	return "the answered grant of " + l.key
}

// visitAround makes the witness ask for locks just before and some time after a fault that is due in d.
func (c *witness) visitAround(d time.Duration) {
	w := c.w
	if w.plan.witnessed {
		w.after(d-w.rand.between(4*w.net.latency, 20*w.net.latency), c.visit)
		w.after(d+w.between(0, 3*w.plan.options.FailureTimeout), c.visit)
	}
}

// visit acquires a new key or renews a lock at every node that serves, and sometimes releases a lock.
func (c *witness) visit() {
	for _, p := range c.w.processes() {
		if !p.serving || c.w.healed {
			continue
		}

		if len(c.locks) > 0 && c.w.chance(0.3) {
			c.renew(p, pick(c.w.rand, c.locks...))
		} else {
			c.acquire(p, func() {})
		}
		if len(c.locks) >= maxWitnessed || len(c.locks) > 1 && c.w.chance(0.15) {
			c.releaseOldest(p.host)
		}
	}
}

// acquire asks for a new key, and calls granted if it gets it.
func (c *witness) acquire(p *process, granted func()) {
	c.asked++
	l := &witnessed{key: fmt.Sprint("jobs/", c.asked), askedAt: c.w.now}
	c.ask(p.host, wire.Request{Op: wire.OpAcquire, Lease: firstLease, Wait: wire.Try, Key: []byte(l.key)}, func(r *wire.Reply) {
		if r.Kind == wire.KindGranted {
			c.record(l, p, r.Token)
			granted()
		}
	})
}

func (c *witness) renew(p *process, granted *witnessed) {
	l := &witnessed{key: granted.key, renewal: true, askedAt: c.w.now}
	c.ask(p.host, wire.Request{Op: wire.OpKeep, Token: granted.token, Lease: renewedLease, Key: []byte(l.key)}, func(r *wire.Reply) {
		switch {
		case r.Kind == wire.KindKept && slices.Contains(c.locks, granted):
			c.record(l, p, r.Token)
		case r.Code == wire.CodeNotHeld:
			c.noteRefused(l.key)
		}
	})
}

// noteRefused notes that the holder itself was told of a loss. No merge brings such a lock back.
func (c *witness) noteRefused(key string) {
	for _, l := range c.locks {
		l.refused = l.refused || l.key == key
	}
}

// record allows for a node that has ended while its reply was on the way.
func (c *witness) record(l *witnessed, from *process, token uint64) {
	l.token = token
	l.from, l.generation = from, from.generation
	l.unsaved = from.host.options.Private() && (from.host.disk.broken || from.host.disk.full)
	if q := c.w.quorum; q != nil && q.recoveredFrom != 0 {
		l.givenUp = from.position.Cluster == q.recoveredFrom
	}
	c.locks = append(c.locks, l)
	if from.dead {
		c.w.noteKeeper(l, from.host)
	}
}

func (c *witness) releaseOldest(h *host) {
	l := c.locks[0]
	c.locks = slices.DeleteFunc(c.locks, func(other *witnessed) bool { return other.key == l.key })
	c.ask(h, wire.Request{Op: wire.OpRelease, Token: l.token, Key: []byte(l.key)}, func(r *wire.Reply) {
		if r.Kind == wire.KindReleased {
			c.released = append(c.released, l)
		}
	})
}

// leave releases all keys of the witness, including those whose grants it has not heard of.
func (c *witness) leave() {
	c.locks, c.released = nil, nil
	active := c.w.active()
	if active == nil || c.w.failure != nil {
		return
	}

	inv := takeInventory(active.proc)
	for _, key := range inv.keys {
		if isBulk([]byte(key)) {
			c.ask(active, wire.Request{Op: wire.OpRelease, Token: inv.held[key][0].token, Key: []byte(key)}, func(*wire.Reply) {})
		}
	}
}

// ask sends one request on a new connection. answered runs only if a reply arrives.
func (c *witness) ask(h *host, request wire.Request, answered func(*wire.Reply)) {
	c.w.dialNode(&question{&c.machine, request, answered}, h)
}

// question implements endpoint for one request.
type question struct {
	*machine
	request  wire.Request
	answered func(*wire.Reply)
}

func (q *question) connected(s *socket) { s.send(wire.AppendRequest(nil, &q.request)) }

func (q *question) receive(s *socket, data []byte) {
	line, _, _ := bytes.Cut(data, []byte("\n"))
	q.w.tracef("%s < %s: %s", q.name, s.host.name, line)
	s.closeClientEnd(false)

	var r wire.Reply
	if err := wire.ParseReply(line, &r); err != nil {
		q.w.fail("protocol", "%s got %q from %s: %v", q.name, line, s.host.name, err)
		return
	}
	q.answered(&r)
}

func (*question) dialFailed(*socket)   {}
func (*question) disconnected(*socket) {}
func (*question) noteBuffered(*socket) {}
