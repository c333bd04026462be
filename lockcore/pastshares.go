package lockcore

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// maxPastShares is how many former shared holders a table remembers exactly.
const maxPastShares = 1 << 10

// spanCount is the number of spans for the earlier ones.
const spanCount = 256

// pastShare is a former shared holder. key and acquire are hashes, and acquire is 0 unless the
// acquire was resendable.
type pastShare struct {
	key, acquire, token uint64
	how                 ending
}

// tokenSpan is a range of tokens. Its zero value includes no valid token.
type tokenSpan struct {
	least, greatest uint64
	// key is the hash of the key that was added last, and last is its greatest token.
	key, last uint64
}

// pastShares remembers former shared holders. They end in any order, so a key's last token says
// nothing about them.
type pastShares struct {
	ring []pastShare
	next int
	// spans cover the tokens that have left the ring, because one client can lose any number of
	// shares at once. They are indexed by the key's hash, and colliding keys share one.
	spans *[spanCount]tokenSpan
}

func (p *pastShares) add(s pastShare) {
	if len(p.ring) < maxPastShares {
		p.ring = append(p.ring, s)
		return
	}
	if p.spans == nil {
		p.spans = new([spanCount]tokenSpan)
	}
	old := p.ring[p.next]
	span := &p.spans[old.key%spanCount]
	*span = tokenSpan{
		min(cmp.Or(span.least, old.token), old.token), max(span.greatest, old.token),
		old.key, max(span.lastOf(old.key), old.token),
	}
	p.ring[p.next] = s
	p.next = (p.next + 1) % maxPastShares
}

// lastOf returns the greatest token that the span knows of the key, or 0.
func (s *tokenSpan) lastOf(key uint64) uint64 {
	if s.key != key {
		return 0
	}
	return s.last
}

// lastOf returns the greatest token that is known to have shared the key, or 0.
func (p *pastShares) lastOf(key uint64) (last uint64) {
	if p.spans != nil {
		last = p.spans[key%spanCount].lastOf(key)
	}
	for _, s := range p.ring {
		if s.key == key {
			last = max(last, s.token)
		}
	}
	return last
}

func (p *pastShares) inSpan(key, token uint64) bool {
	if p.spans == nil {
		return false
	}
	span := p.spans[key%spanCount]
	return span.least <= token && token <= span.greatest
}

func (p *pastShares) inRing(key, token uint64) bool {
	return slices.ContainsFunc(p.ring, func(s pastShare) bool { return s.key == key && s.token == token })
}

func (t *Table) rememberShare(slot *lock, how ending) {
	t.pastShares.add(pastShare{t.locks.sum(t.key(slot)), t.acquireSum(t.locks.owner(slot), slot.tag), slot.token, how})
}

// shareWasReleased reports whether h, or a later grant to the same acquire, is known to have been
// released here. An expiry does not count, because the holder may have renewed at the other node.
func (t *Table) shareWasReleased(h *Held) bool {
	if !h.Limit.Shared() {
		return false
	}
	key, acquire := t.locks.sum(h.Key), t.acquireSum(h.Owner, h.Tag)
	return slices.ContainsFunc(t.pastShares.ring, func(s pastShare) bool {
		if s.key != key || s.how != byRelease {
			return false
		}
		if s.token > h.Token {
			return acquire != 0 && s.acquire == acquire
		}
		return s.token == h.Token
	})
}

func (t *Table) acquireSum(owner *Owner, tag uint64) uint64 {
	if !resendable(owner, tag) {
		return 0
	}
	return maphash.Comparable(t.locks.seed, idOf(nil, owner, tag))
}
