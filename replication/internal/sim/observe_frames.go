package sim

import (
	"strings"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// copyProgress records which parts of a copy have crossed a link.
type copyProgress struct{ snapshot, entries, complete bool }

// observeSend is called for every frame before it is sent.
func (w *world) observeSend(e *linkEnd, frame []byte) {
	switch oplog.Kind(frame[0]) {
	case oplog.Snapshot:
		e.progress.snapshot = true
		if key := [2]string{e.slot.t.p.host.name, e.slot.addr}; w.interrupted[key] {
			delete(w.interrupted, key)
			w.count(sometimesSnapshotRestarted)
		}
	case oplog.Entries:
		if !e.progress.snapshot && !e.progress.entries {
			w.count(sometimesResumed)
		}
		e.progress.entries = true
	case oplog.Join:
		if w.lastHandoff != nil && w.lastHandoff.receiver == e.slot.t.p {
			w.lastHandoff = nil // The successor missed the take-over message and follows another node.
		}
	case oplog.Control:
		w.trackHandoff(e, frame, false)
	}
	if w.quorum != nil {
		w.checkRaftMessage(e.slot.t.p, e.cluster, e.message)
	}
	if w.onSend != nil {
		w.onSend(e, frame)
	}
	if len(w.traps) > 0 {
		w.fireTrap(e, frame)
	}
}

// observeArrival is called for every frame before a node receives it.
func (w *world) observeArrival(e *linkEnd, frame []byte) {
	switch oplog.Kind(frame[0]) {
	case oplog.Ack:
		if f, err := oplog.ReadAck(frame[1:]); err == nil && f.Complete {
			e.progress.complete = true
		}
	case oplog.Grants:
		w.countLosingGrants(e.slot.t.p, frame[1:])
	case oplog.Control:
		w.trackHandoff(e, frame, true)
	}
}

// countLosingGrants counts the grants from another node that lose to p's own in a merge.
func (w *world) countLosingGrants(p *process, records []byte) {
	var owners oplog.Owners
	_ = oplog.ReadRecords(records, &owners, func(h *lockcore.Held) error {
		if p.term != nil && !isBulk(h.Key) && !p.term.keys[w.keyIndex(h.Key)].held.afterMerge(holderOf(h)).has(h.Token) {
			w.count(sometimesMergeRefused)
		}
		return nil
	}, func(*lockcore.Waiting) error { return nil })
}

// These are parts of the errors with which package logship disconnects a standby. Stories check
// that they still match.
const (
	laggedReason  = "fallen too far behind"
	stalledReason = "acknowledgement"
)

// observeLinkDown is called when one end of a link goes down.
func (w *world) observeLinkDown(e *linkEnd, why error) {
	switch {
	case strings.Contains(why.Error(), laggedReason):
		w.count(sometimesStandbyLagged)
		w.lagged = true
		if w.plan.logTail == 0 && e.slot.t.p.serving {
			w.fail("protocol", "%s disconnects %s for lagging, but still has the whole log", e.slot.t.p.host.name, e.slot.addr)
		}
	case strings.Contains(why.Error(), stalledReason):
		w.count(sometimesStandbyStalled)
	}
	p := e.slot.t.p
	if e.progress.snapshot && !e.progress.complete {
		w.interrupted[[2]string{p.host.name, e.slot.addr}] = true
	}
	if h := p.handoff; h != nil && h.to == e.slot.addr && h.takeOverSent && !h.answered {
		if h.takeOverArrived {
			w.count(sometimesHandoffBrokenAfterTakeOver)
		} else {
			w.count(sometimesHandoffBrokenAtTakeOver)
		}
		h.answered = true
	}
}

func (w *world) countDialFailure(addr string, why peer.Failure) {
	switch why {
	case peer.Rejected, peer.Unlisted:
		w.count(sometimesRejectedPeer)
	case peer.Refused:
		if h := w.hostAt(addr); h != nil && h.crashes > 0 {
			w.count(sometimesDialRefused)
		}
	case peer.Silent:
		w.count(sometimesDialUnanswered)
	}
}
