package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// keyNames lists the keys of the workload, followed by the keys of the final probes.
var keyNames = func() (names []string) {
	for i := range workloadKeys {
		names = append(names, fmt.Sprintf("orders/%d", i))
	}
	for i := range maxProbes {
		names = append(names, fmt.Sprintf("probe/%d", i))
	}
	return names
}()

const (
	workloadKeys = 4
	maxProbes    = 8
)

// isBulk reports whether a key is one of the many that a story may use besides keyNames. The
// simulator keeps no history of these keys, but it compares them between copies.
func isBulk(key []byte) bool { return bytes.HasPrefix(key, []byte("jobs/")) }

func (w *world) keyIndex(key []byte) int {
	for i, name := range keyNames {
		if name == string(key) {
			return i
		}
	}
	w.fail("protocol", "unknown key %q", key)
	return 0
}

// history records the grants of all nodes, by token.
type history struct {
	issued map[uint64]grant
	// greatest is the greatest token issued for each key.
	greatest []uint64
	grants   int
}

// grant describes the acquire for which a token was issued.
type grant struct {
	p    *process
	term *term
	key  int
	holder
	// at is the time of the grant, and ends is when its latest lease expires.
	at, ends time.Duration
}

func newHistory() history {
	return history{issued: map[uint64]grant{}, greatest: make([]uint64, len(keyNames))}
}

// issue records a token and checks that it is unique. If ordered is set, it must also exceed the
// key's earlier tokens. first is false for a token that was merged from another node.
func (h *history) issue(token uint64, g grant, ordered bool) (first bool, err error) {
	if before, known := h.issued[token]; known {
		if before.key != g.key || before.acquire != g.acquire || before.term == g.term {
			return false, fmt.Errorf("token-monotonic: token %d for %s as %+v was issued before for %s as %+v",
				token, keyNames[g.key], g.holder, keyNames[before.key], before.holder)
		}
		return false, nil
	}
	h.issued[token] = g
	h.grants++
	greatest := h.greatest[g.key]
	h.greatest[g.key] = max(greatest, token)
	if ordered && token < greatest {
		return true, fmt.Errorf("token-monotonic: %s is granted with token %d after %d", keyNames[g.key], token, greatest)
	}
	return true, nil
}

// setLeaseEnd records when a token's lease expires.
func (h *history) setLeaseEnd(token uint64, ends time.Duration) {
	g := h.issued[token]
	g.ends = ends
	h.issued[token] = g
}

// term is the period in which one node is active in one generation. It holds a model of the node's
// locks, against which each decision is checked.
type term struct {
	p          *process
	generation uint64
	since      time.Duration
	// raised reports whether the node was already active, and has only raised its generation.
	raised bool
	// last is the last token issued.
	last uint64
	keys []keyState
}

// keyState models one key during a term.
type keyState struct {
	held  holders
	queue []*waiter
	// released holds the tokens that were released in this term.
	released []uint64
	// expired is the token whose lease expired last.
	expired   uint64
	expiredAt time.Duration
	// grantedAt is the time of the last grant in this term, or -1.
	grantedAt time.Duration
}

// waiter is a queued acquire.
type waiter struct {
	owner *lockcore.Owner
	tag   uint64
	limit lockcore.Limit
	// sockets are the connections on which the acquire was sent.
	sockets []*socket
	// disconnected is set if the waiter began the term disconnected and has not been resent.
	disconnected bool
	// awaited is set if later acquires must not pass such a waiter.
	awaited bool
	// socketUnknown is set if the model cannot tell which connection carried the acquire.
	socketUnknown bool
}

func (a *waiter) is(owner *lockcore.Owner, tag uint64) bool {
	if owner.Client == "" || tag == 0 {
		return a.owner == owner && a.tag == tag
	}
	return a.owner.Client == owner.Client && a.tag == tag
}

// connected reports whether the waiter is certain to have an open connection.
func (a *waiter) connected() bool {
	return !a.disconnected && !a.socketUnknown &&
		slices.ContainsFunc(a.sockets, func(s *socket) bool { return !s.closing && !s.closed && !s.clientClosed })
}

func newTerm(p *process, generation uint64) *term {
	return &term{p: p, generation: generation, since: p.host.w.now, keys: readKeys(p)}
}

// awaitWaiters notes that the term must keep the order of the queues that it has inherited.
func (t *term) awaitWaiters() {
	for i := range t.keys {
		for _, a := range t.keys[i].queue {
			a.awaited = a.disconnected
		}
	}
}

// readKeys returns the state of every key in a node's tables.
func readKeys(p *process) []keyState {
	keys := make([]keyState, len(keyNames))
	for i := range keys {
		keys[i].grantedAt = -1
	}
	p.node.Walk(func(h *lockcore.Held) {
		if isBulk(h.Key) {
			return
		}
		k := &keys[p.host.w.keyIndex(h.Key)]
		k.held = k.held.with(holderOf(h))
	}, func(a *lockcore.Waiting) {
		if isBulk(a.Key) {
			return
		}
		k := &keys[p.host.w.keyIndex(a.Key)]
		k.queue = append(k.queue, &waiter{owner: a.Owner, tag: a.Tag, limit: a.Limit, disconnected: a.Away, awaited: a.Awaited, socketUnknown: !a.Away})
	})
	return keys
}

// find returns the index of an acquire in the queue, or -1.
func (k *keyState) find(owner *lockcore.Owner, tag uint64) int {
	return slices.IndexFunc(k.queue, func(a *waiter) bool { return a.is(owner, tag) })
}

// dequeue removes an acquire from the queue.
func (k *keyState) dequeue(owner *lockcore.Owner, tag uint64) {
	if i := k.find(owner, tag); i >= 0 {
		k.queue = slices.Delete(k.queue, i, i+1)
	}
}

// apply checks a decision and updates the model. from is the connection that the node is reading,
// or nil. An error starts with the name of the violated invariant.
func (t *term) apply(key int, e *lockcore.Effect, from *socket, merged bool, now time.Duration) error {
	k := &t.keys[key]
	switch e.Kind {
	case lockcore.Granted:
		if merged {
			return k.merged(key, e)
		}
		return t.granted(k, key, e, now)
	case lockcore.Regranted, lockcore.Kept:
		if !k.held.has(e.Token) {
			return fmt.Errorf("one-holder: token %d of %s is renewed, but the holders are %+v", e.Token, keyNames[key], k.held)
		}
	case lockcore.Released, lockcore.Expired, lockcore.Evicted:
		if !k.held.has(e.Token) {
			return fmt.Errorf("one-holder: token %d of %s ends, but the holders are %+v", e.Token, keyNames[key], k.held)
		}
		k.held = k.held.without(e.Token)
		if e.Kind == lockcore.Expired {
			k.expired, k.expiredAt = e.Token, now
		}
		if e.Kind == lockcore.Released {
			k.released = append(k.released, e.Token)
		}
	case lockcore.Queued:
		k.queued(e, from)
	case lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned, lockcore.Redirected:
		if e.Kind != lockcore.TimedOut || e.Waited {
			k.dequeue(e.Owner, e.Acquire)
		}
	}
	return nil
}

func (k *keyState) queued(e *lockcore.Effect, from *socket) {
	i := k.find(e.Owner, e.Acquire)
	if i < 0 || e.Owner.Client == "" || e.Acquire == 0 {
		k.queue = append(k.queue, &waiter{owner: e.Owner, tag: e.Acquire, limit: e.Limit})
		i = len(k.queue) - 1
	}
	a := k.queue[i]
	a.disconnected, a.awaited = false, false
	if from == nil {
		a.socketUnknown = true
		return
	}
	a.sockets = append(a.sockets, from)
}

// merged checks that another node's grant displaces no greater token and was not released here.
func (k *keyState) merged(key int, e *lockcore.Effect) error {
	after := k.held.afterMerge(granteeOf(e))
	switch {
	case k.held.has(e.Token) || !after.has(e.Token):
		return fmt.Errorf("one-holder: token %d of another node takes %s from %+v", e.Token, keyNames[key], k.held)
	case slices.Contains(k.released, e.Token):
		return fmt.Errorf("no-return: token %d of %s returns from another node after its release", e.Token, keyNames[key])
	}
	k.held = after
	k.dequeue(e.Owner, e.Acquire)
	return k.held.check(key)
}

// granted checks that the key had room and that no connected or awaited waiter was ahead in the queue.
func (t *term) granted(k *keyState, key int, e *lockcore.Effect, now time.Duration) error {
	k.held = k.held.with(granteeOf(e))
	if err := k.held.check(key); err != nil {
		return err
	}
	if e.Token <= t.last {
		return fmt.Errorf("token-monotonic: token %d is issued after %d", e.Token, t.last)
	}
	t.last, k.grantedAt = e.Token, now
	before := k.queue
	if at := k.find(e.Owner, e.Acquire); at >= 0 {
		before = k.queue[:at]
	}
	for _, a := range before {
		if a.awaited || a.connected() && !t.p.inHousekeeping {
			return fmt.Errorf("fifo: %s is granted to %s#%d before %s#%d, which waits", keyNames[key],
				e.Owner.Client, e.Acquire, a.owner.Client, a.tag)
		}
	}
	if len(before) > 0 {
		t.p.host.w.count(sometimesWaiterSkipped)
	}
	k.dequeue(e.Owner, e.Acquire)
	return nil
}
