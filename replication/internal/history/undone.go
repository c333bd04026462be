package history

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// A quorum's leader decides before its log is committed. If it loses its majority, it takes its last
// decisions back, and never learns which of them its successor commits.

// NoteUndone notes that the decisions of the last length of time may not take effect. They must not explain
// a later wait, and their own records say that they are unconfirmed.
func (h *History) NoteUndone(length time.Duration) {
	mono, wall := h.env.Clock()
	for i := range h.observers {
		o := &h.observers[i]
		o.shard.Replay(func(*lockcore.Table) {
			o.watches.missedAt = mono
			for _, w := range o.watches.list {
				w.forgetAfter(mono - length)
				w.blindUntil = mono
			}
		})
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.undone = append(last(h.undone, maxPeriods-1), Period{From: wall.Add(-length), Until: wall})
	h.unsaved.periods = true
}

func (t *trace) forgetAfter(at time.Duration) {
	for _, holds := range [][]pastHold{t.past.latest[:], t.past.longest[:]} {
		for i := range holds {
			if holds[i].until > at {
				holds[i] = pastHold{until: -lockcore.Forever}
			}
		}
	}
	t.past.sort()
	for i := range t.fills {
		t.fills[i].Until = min(t.fills[i].Until, at)
	}
}

// markUnconfirmed replaces the records whose decisions were taken back with marked copies. own has those times
// for this node. They say nothing about other nodes, whose successor may have decided at the same time.
func markUnconfirmed(records []*Record, own []storedPeriod) {
	for i, r := range records {
		undone := own
		if !r.origin.own {
			undone = r.origin.about.Load().Times.Undone
		}
		made := stampOf(r.wallTime())
		within := func(p storedPeriod) bool { return p.From < made && made <= p.Until }
		if r.Kind != Doubt && slices.ContainsFunc(undone, within) {
			records[i] = new(*r)
			records[i].Unconfirmed = true
		}
	}
}
