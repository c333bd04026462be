package lockcore

import (
	"fmt"
	"slices"
)

// trace verifies the invariants of doc.go from a table's commands and effects alone. It identifies
// acquires by their Owner pointer, so each acquire must have its own.
type trace struct {
	// open holds the acquires that have not ended.
	open    []*tracedAcquire
	holders map[tracedHolder]Effect
	// current is the acquire of this call, and closing the connection that this call closes.
	current *tracedAcquire
	closing Conn
	// withdrawn is the waiter that the following Refused effects belong to.
	withdrawn *tracedAcquire
	greatest  uint64
	arrivals  int
	err       error
}

type tracedHolder struct {
	key   string
	token uint64
}

func holderOf(e *Effect) tracedHolder { return tracedHolder{string(e.Key), e.Token} }

// tracedAcquire is an acquire as seen from outside the table.
type tracedAcquire struct {
	key   string
	owner *Owner
	tag   uint64
	limit Limit
	// conns wait for an answer.
	conns []Conn
	// arrival is its rank in the queue, or 0 until it is queued.
	arrival int
	end     Kind
}

func newTrace() *trace { return &trace{holders: make(map[tracedHolder]Effect)} }

func (r *trace) assert(ok bool, format string, args ...any) {
	if !ok && r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
}

func (r *trace) acquire(a *Acquire) {
	r.current = &tracedAcquire{key: string(a.Key), owner: a.Owner, tag: a.Tag, limit: a.Limit, conns: []Conn{a.Conn}}
	r.open = append(r.open, r.current)
}

func (r *trace) disconnect(conn Conn) { r.closing = conn }

// restored records that the state moved to a new table, without the connections.
func (r *trace) restored() {
	r.open = slices.DeleteFunc(r.open, func(a *tracedAcquire) bool { return !resendable(a.owner, a.tag) })
	for _, a := range r.open {
		a.conns = nil
	}
}

// restart continues the trace from these holders and waiters.
func (r *trace) restart(all []*modelAcquire) {
	r.open = nil
	clear(r.holders)
	for _, a := range all {
		if !a.waits() {
			r.holders[tracedHolder{a.key, a.token}] = Effect{Limit: a.limit, Token: a.token, Owner: a.owner, Acquire: a.tag}
			continue
		}
		r.arrivals++
		open := &tracedAcquire{key: a.key, owner: a.owner, tag: a.tag, limit: a.limit, arrival: r.arrivals}
		for _, ask := range a.targets {
			open.conns = append(open.conns, ask.conn)
		}
		r.open = append(r.open, open)
	}
}

// done processes the effects of a call and checks the remaining acquires. A table that is due at
// once may still owe grants, and so may a key with an awaited waiter.
func (r *trace) done(effects []Effect, due bool, awaits func(key string) bool) error {
	for i := range effects {
		r.effect(&effects[i])
		if a := r.withdrawn; a != nil && (i+1 == len(effects) || effects[i+1].Kind != Refused) {
			r.withdrawn, a.conns = nil, nil // It was cancelled, or every connection has its reply.
		}
	}
	for _, a := range r.open {
		a.conns = slices.DeleteFunc(a.conns, func(c Conn) bool { return c == r.closing })
		r.assert(a.end == 0 || len(a.conns) == 0, "no-leak: %v ended without a reply on every connection", a)
		r.assert(a.end != 0 || a.arrival != 0, "no-leak: %v is neither answered nor queued", a)
	}
	r.open = slices.DeleteFunc(r.open, func(a *tracedAcquire) bool { return a.end != 0 })
	for _, a := range r.open {
		r.assert(due || awaits(a.key) || len(a.conns) == 0 || !r.hasRoom(a) || r.ahead(a) != nil, "no-stall: %v waits although it has room", a)
	}
	r.current, r.closing = nil, nil
	return r.err
}

// drained checks that no acquire or holder is left.
func (r *trace) drained() error {
	for _, a := range r.open {
		r.assert(false, "no-leak: %v never ended", a)
	}
	for holder := range r.holders {
		r.assert(false, "no-leak: %s is held forever", holder.key)
	}
	return r.err
}

func (r *trace) effect(e *Effect) {
	switch e.Kind {
	case Granted:
		r.granted(e)
	case TimedOut:
		r.recordEnd(e)
		r.recordReply(e)
	case Queued:
		if a := r.acquireOf(e); a != nil && a.arrival == 0 {
			r.arrivals++
			a.arrival = r.arrivals
		}
	case Withdrawn:
		r.withdrawn = r.recordEnd(e)
	case Abandoned:
		if a := r.recordEnd(e); a != nil {
			others := slices.ContainsFunc(a.conns, func(c Conn) bool { return c != r.closing })
			r.assert(!others, "no-leak: %v was abandoned while connected", a)
			a.conns = nil
		}
	case Refused:
		if a := r.withdrawn; a != nil && len(a.conns) > 0 {
			a.conns = slices.DeleteFunc(a.conns, func(c Conn) bool { return c == e.Conn })
		} else if r.current != nil {
			r.recordEnd(e)
			r.recordReply(e)
		}
	case Regranted:
		holder := r.holders[holderOf(e)]
		r.assert(holder.Token == e.Token, "one-holder: %s was granted again to another", e.Key)
		holder.Owner = e.Owner
		r.holders[holderOf(e)] = holder
		r.recordEnd(e)
		r.recordReply(e)
	case Released, Expired:
		r.freed(e)
	case Kept, Queried, Identified:
		r.assert(r.holders[holderOf(e)].Token == e.Token, "one-holder: %s has another token", e.Key)
	}
}

func (r *trace) granted(e *Effect) {
	defer r.recordReply(e)
	a := r.recordEnd(e)
	if a == nil || e.Echo {
		return
	}
	r.assert(r.hasRoom(a), "one-holder: %v was granted without room", a)
	r.assert(e.Token > r.greatest, "token-monotonic: token %d after %d", e.Token, r.greatest)
	r.assert(r.ahead(a) == nil, "fifo: %v was granted before %v", a, r.ahead(a))
	r.greatest = e.Token
	r.holders[holderOf(e)] = *e
}

func (r *trace) hasRoom(a *tracedAcquire) bool {
	limits := []Limit{a.limit}
	for holder, grant := range r.holders {
		if holder.key == a.key {
			limits = append(limits, grant.Limit)
		}
	}
	return tolerant(limits)
}

// ahead returns a waiter that is before a and has an open connection, or nil.
func (r *trace) ahead(a *tracedAcquire) *tracedAcquire {
	for _, b := range r.open {
		if b.key == a.key && b.end == 0 && b.arrival != 0 && (a.arrival == 0 || b.arrival < a.arrival) &&
			slices.ContainsFunc(b.conns, func(c Conn) bool { return c != r.closing }) {
			return b
		}
	}
	return nil
}

func (r *trace) freed(e *Effect) {
	holder := r.holders[holderOf(e)]
	r.assert(holder.Token == e.Token, "one-holder: token %d ends, but does not hold %s", e.Token, e.Key)
	r.assert(holder.Owner == e.Owner && holder.Acquire == e.Acquire, "one-holder: %s ends for another", e.Key)
	delete(r.holders, holderOf(e))
}

// recordEnd records an acquire's outcome and checks that it has only one.
func (r *trace) recordEnd(e *Effect) *tracedAcquire {
	a := r.acquireOf(e)
	if a == nil {
		return nil
	}
	r.assert(a.end == 0 || e.Echo && a.end == e.Kind, "no-leak: %v ends a second time, now by %d", a, e.Kind)
	a.end = e.Kind
	return a
}

// recordReply removes the connection that got the reply.
func (r *trace) recordReply(e *Effect) {
	a := r.acquireOf(e)
	if a == nil || e.Conn == nil {
		return
	}
	at := slices.Index(a.conns, e.Conn)
	r.assert(at >= 0, "no-leak: %v was answered on a connection that did not send it", a)
	if at >= 0 {
		a.conns = slices.Delete(a.conns, at, at+1)
	}
}

// acquireOf returns the acquire of an effect. Refused has no owner and belongs to the current
// acquire.
func (r *trace) acquireOf(e *Effect) *tracedAcquire {
	if e.Kind == Refused {
		return r.current
	}
	for _, a := range r.open {
		if a.owner == e.Owner {
			r.mergeInto(a)
			return a
		}
	}
	r.assert(false, "no-leak: effect %d of %s is about an acquire that has ended", e.Kind, e.Key)
	return nil
}

// mergeInto joins a resent acquire with its original.
func (r *trace) mergeInto(a *tracedAcquire) {
	if a.arrival != 0 || a.end != 0 || !resendable(a.owner, a.tag) {
		return
	}
	for i, b := range r.open {
		if b == a || b.end != 0 || b.key != a.key || b.tag != a.tag || b.owner.Client != a.owner.Client {
			continue
		}
		a.arrival = b.arrival
		for _, c := range b.conns {
			if !slices.Contains(a.conns, c) {
				a.conns = append(a.conns, c)
			}
		}
		r.open = slices.Delete(r.open, i, i+1)
		return
	}
}

func (a *tracedAcquire) String() string {
	return fmt.Sprintf("%s's acquire %d of %s (arrival %d, end %d)", a.owner.Addr, a.tag, a.key, a.arrival, a.end)
}
