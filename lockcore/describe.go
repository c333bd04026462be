package lockcore

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// The methods in this file say who waits and why. They fire no deadlines, and their results are valid
// until the table changes.

// InQueue describes a waiter with its place.
type InQueue struct {
	Waiting
	// ID names the waiter for [Table.Remove]. A resendable acquire has the same ID on every node.
	ID string
	// Place counts from 1, in order of arrival.
	Place int
	// Demand is nil unless the waiter has asked this table for members of a pool.
	Demand *Demand
	// First reports whether no other waiter is in line before it.
	First bool
}

// Queue describes the first waiters for a key, up to limit.
func (t *Table) Queue(now Instant, key []byte, limit int) (queue []InQueue) {
	l := t.locks.find(key)
	if l == nil || !l.hasWaiters() {
		return nil
	}
	for i, w := range t.queue(l).head(limit) {
		queue = append(queue, t.inQueue(now, w, i+1))
	}
	return queue
}

// WaiterByID describes the waiter for a key that has this [InQueue.ID].
func (t *Table) WaiterByID(now Instant, key []byte, id string) (found InQueue, ok bool) {
	w, place := t.searchQueue(key, func(w *waiter) bool { return w.id() == id })
	if w == nil {
		return InQueue{}, false
	}
	return t.inQueue(now, w, place), true
}

// WaiterOf describes the first waiter that a named client has for a key.
func (t *Table) WaiterOf(now Instant, key []byte, client *Owner) (found InQueue, ok bool) {
	w, place := t.searchQueue(key, func(w *waiter) bool { return sameClient(w.owner, client) })
	if w == nil {
		return InQueue{}, false
	}
	return t.inQueue(now, w, place), true
}

// PlaceByAge returns the place that a waiter of this age would have, such as one that has just left.
func (t *Table) PlaceByAge(now Instant, key []byte, age time.Duration) int {
	_, place := t.searchQueue(key, func(w *waiter) bool { return t.ageTime(now).Since(w.queued) <= age })
	return place
}

// searchQueue returns the first waiter that matches, with its place, or else nil and a newcomer's place.
// It reads the queue in growing parts, so that a match near the front costs little.
func (t *Table) searchQueue(key []byte, matches func(*waiter) bool) (found *waiter, place int) {
	l := t.locks.find(key)
	searched := 0
	for l != nil && searched < t.waitersFor(l) {
		for _, w := range t.queue(l).head(16 * (searched + 1))[searched:] {
			searched++
			if matches(w) {
				return w, searched
			}
		}
	}
	return nil, searched + 1
}

func sameClient(a, b *Owner) bool {
	return a.Client != "" && a.Client == b.Client && a.Identity == b.Identity
}

func (t *Table) inQueue(now Instant, w *waiter, place int) InQueue {
	front := t.queue(t.lockOf(w)).front()
	q := InQueue{Waiting: t.describeWaiter(now, w), ID: w.id(), Place: place, First: front == nil || w.arrival <= front.arrival}
	if t.waitsForPool(w) {
		q.Demand = t.demandOf(w)
	}
	return q
}

// id is a digest, so a waiter needs no memory for it.
func (w *waiter) id() string {
	name, number := w.owner.Client, w.tag
	if !resendable(w.owner, w.tag) {
		name, number = w.owner.Addr, w.arrival
	}

	text := binary.BigEndian.AppendUint64(make([]byte, 0, 128), number)
	text = append(text, name...)
	text = append(text, ' ')
	text = append(text, w.owner.Identity...)
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:6])
}

// takeOf returns a waiter's [Effect.Take].
func (t *Table) takeOf(w *waiter) uint8 {
	if !t.waitsForPool(w) {
		return 0
	}
	return uint8(t.demandOf(w).Take) //nolint:gosec // the protocol allows 128
}

// wantedLimit returns the [Effect.Limit] that goes with takeOf.
func (t *Table) wantedLimit(w *waiter) Limit {
	if !t.waitsForPool(w) {
		return w.limit
	}
	return t.demandOf(w).Loosest()
}

// Obstacle is the holder or the waiter that keeps an acquire from a key.
type Obstacle struct {
	Claim
	// Holders counts the key's holders if this is the oldest of them. It is 0 for a waiter.
	Holders int
	// Take is the number of members that the waiter needs, if the key is the name of a pool.
	Take int
	// Left is the remaining lease of a holder.
	Left time.Duration
}

// Obstacle returns what keeps a newcomer with the limit from a key: the oldest holder if there is no room,
// or else the first waiter in line.
func (t *Table) Obstacle(now Instant, key []byte, limit Limit) (o Obstacle, ok bool) {
	l := t.locks.find(key)
	switch {
	case l == nil:
	case !t.hasRoom(l, limit):
		h := t.describeHolder(now, t.holderAfter(l, 0))
		return Obstacle{Claim: Claim{Owner: h.Owner, Limit: h.Limit, Age: h.Age}, Holders: t.holderCount(l), Left: h.Left}, true
	case t.waitersInLine(l) > 0:
		w := t.queue(l).front()
		return Obstacle{Claim: Claim{w.owner, w.limit, t.isCandidate(now, w), t.ageTime(now).Since(w.queued)}, Take: int(t.takeOf(w))}, true
	}
	return Obstacle{}, false
}
