package copies

import (
	"iter"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// The twin is a cluster of three nodes that knows the truth: what each client holds, and what each copy has
// had and released. Its nodes merge by the answers of this package alone. They have no tombstones and remember
// no expiry, as if they had just restarted.

const twinLease = time.Hour

// twinLock is a lock as its client knows it.
type twinLock struct {
	token            uint64
	granted, renewed time.Duration
	released         bool
	// The client releases or renews the lock whenever that node decides and has it. -1 is no node.
	releaseAt, renewAt int
}

// twinEntry is the truth about one lock in one copy.
type twinEntry struct {
	had, held, released bool
	// logged reports whether the copy has the lock from the log that granted it, and not from a merge.
	logged  bool
	renewed time.Duration
}

type twinCopy struct {
	// entries has the same indexes as twin.locks.
	entries []twinEntry
	lineage Lineage
	index   uint64
	// greatest is the greatest token that the copy's process has seen.
	greatest uint64
}

func (c *twinCopy) position() oplog.Position {
	last := c.lineage.Last()
	return oplog.Position{Generation: last.Generation, LogID: last.LogID, Index: c.index}
}

func (c *twinCopy) entry(i int) *twinEntry {
	for len(c.entries) <= i {
		c.entries = append(c.entries, twinEntry{})
	}
	return &c.entries[i]
}

func (c *twinCopy) clone() twinCopy {
	clone := *c
	clone.entries = slices.Clone(c.entries)
	return clone
}

func (c *twinCopy) countEntry() {
	if !c.lineage.Last().Single {
		c.index++
	}
}

// holders yields the copy's holders. Each has its index as its tag.
func (w *twin) holders(c *twinCopy) iter.Seq[*lockcore.Held] {
	return func(yield func(*lockcore.Held) bool) {
		var h lockcore.Held
		for i, e := range c.entries {
			l := w.locks[i]
			h = lockcore.Held{Token: l.token, Tag: uint64(i), Lease: twinLease, Left: twinLease - (w.now - e.renewed), Age: w.now - l.granted}
			if e.held && !yield(&h) {
				return
			}
		}
	}
}

// reload makes a copy forget the tokens that have ended, as a restart or a snapshot does.
func (w *twin) reload(c *twinCopy) {
	c.greatest = 0
	for h := range w.holders(c) {
		c.greatest = max(c.greatest, h.Token)
	}
}

// reliesOn reports whether a client holds the lock, with the lease that the entry has.
func (w *twin) reliesOn(i int, e twinEntry) bool {
	return e.held && !w.locks[i].released && e.renewed == w.locks[i].renewed
}

// work lets the clients release, renew and acquire at every active node. The old lease of a renewed lock then
// runs out at the other active nodes.
func (w *twin) work() {
	w.now += time.Second
	for at, n := range w.inRole(active) {
		for h := range w.holders(&n.twinCopy) {
			switch l, e := &w.locks[h.Tag], &n.entries[h.Tag]; {
			case l.released:
			case l.releaseAt == at:
				l.released, e.released, e.held = true, true, false
				n.countEntry()
			case l.renewAt == at:
				l.renewed, e.renewed = w.now, w.now
				n.countEntry()
			}
		}
		w.grant(n, -1, -1)
		for other := range w.nodes {
			w.grant(n, -1, other)
		}
		for other := range w.nodes {
			w.grant(n, other, -1)
		}
	}

	for _, n := range w.inRole(active) {
		for i, e := range n.entries {
			if e.held && e.renewed < w.locks[i].renewed {
				n.entries[i].held = false
				n.countEntry()
			}
		}
	}
	w.replicate()
}

func (w *twin) grant(n *twinNode, releaseAt, renewAt int) {
	n.lastToken++
	n.greatest = max(n.greatest, n.lastToken)
	*n.entry(len(w.locks)) = twinEntry{had: true, held: true, logged: true, renewed: w.now}
	n.countEntry()
	w.locks = append(w.locks, twinLock{token: n.lastToken, granted: w.now, renewed: w.now, releaseAt: releaseAt, renewAt: renewAt})
}

// merge applies the package's answer to an active node.
func (w *twin) merge(from, into *twinNode) {
	returning := Returning{Lineage: from.lineage.At(from.position()), Holders: w.holders(&from.twinCopy), HadStandby: from.hadStandbys}
	if from.role == active {
		returning.Takeover = func() Takeover { return w.takeover(from) }
	}
	m := returning.Into(into.lineage)

	for h := range w.holders(&into.twinCopy) {
		if m.Ended.Includes(h, w.takeover(into)) {
			into.entries[h.Tag].held = false
			into.countEntry()
		}
	}

	add := func(h *lockcore.Held, isGrant bool) {
		own, renewed := into.entry(int(h.Tag)), from.entries[h.Tag].renewed
		into.greatest = max(into.greatest, h.Token)
		switch {
		case own.held && own.renewed < renewed:
			own.renewed = renewed
		case !own.held && isGrant:
			*own = twinEntry{had: true, held: true, renewed: renewed}
		default:
			return
		}
		into.base = Ancestor{}
		into.countEntry()
	}
	for h := range m.Grants {
		add(h, true)
	}
	if m.Renewals != nil {
		for h := range m.Renewals {
			add(h, false)
		}
	}
}

func (w *twin) takeover(n *twinNode) Takeover {
	return Takeover{Base: n.base, Ago: w.now - n.activeSince}
}

// checkMerge checks the first two invariants.
func (w *twin) checkMerge(a, b, merged *twinCopy) {
	for i, l := range w.locks {
		x, y, result := *a.entry(i), *b.entry(i), *merged.entry(i)
		if (w.reliesOn(i, x) || w.reliesOn(i, y)) && !w.reliesOn(i, result) {
			w.fail("a client has lost %+v, which the copies had as %+v and %+v", l, x, y)
		}

		seenToEnd := (x.released || y.released) && x.logged && y.logged && l.renewed == l.granted
		if seenToEnd && result.held && !w.overtaken {
			w.fail("the released lock %+v is held, which the copies had as %+v and %+v", l, x, y)
		}
	}
}
