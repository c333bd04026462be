package quorum

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// The most recent copy need not have all locks, for example if each node has served by itself. So the
// founder first asks for the copies that have others, and merges them into its tables. A peer keeps its
// copy until the first snapshot replaces it, so an interrupted founding can begin again.

// gathered is a peer's copy on its way to the founder.
type gathered struct {
	holders []*lockcore.Held
	// descent is nil until all holders have arrived.
	descent *copies.Descent
}

func (g *gathered) add(records []byte) error {
	return oplog.ReadRecords(records, new(oplog.Owners), func(h *lockcore.Held) error {
		kept := *h
		kept.Key = bytes.Clone(h.Key)
		g.holders = append(g.holders, &kept)
		return nil
	}, func(*lockcore.Waiting) error { return oplog.ErrMalformed })
}

func (l *link) noteGathering(msg *message) {
	l.owesLocks = l.owesLocks || msg.WantsLocks
	if msg.Offered != nil {
		l.offered = *msg.Offered
	}
	if msg.SentLocks != nil && l.gathered != nil {
		l.gathered.descent = msg.SentLocks
	}
}

// offeredCopy describes the locks that this node has brought along. It offers no locks if the node
// has discarded them, so that it reports that after the founding.
func (e *Engine) offeredCopy() copies.Descent {
	s := e.raftLog.State()
	if s.Origin.Generation == 0 {
		return copies.Descent{Missing: s.Descent.Missing}
	}
	return s.Descent
}

// unsentOffer returns the offer for a heartbeat, or nil if the peer needs none. A lineage in every heartbeat
// would fill a slow link.
func (e *Engine) unsentOffer(l *link) *copies.Descent {
	if e.raftLog.Formed() || reflect.DeepEqual(e.offeredCopy(), l.sentOffer) {
		return nil
	}

	l.sentOffer = e.offeredCopy()
	return &l.sentOffer
}

// evaluateGathering answers the peers that have asked for this node's locks, until the cluster is formed.
func (e *Engine) evaluateGathering() {
	for _, p := range e.peers {
		switch l := p.link; {
		case l == nil:
		case e.raftLog.Formed():
			l.gathered = nil
		case l.owesLocks && e.raftLog.Loaded():
			l.owesLocks = false
			e.sendLocks(l)
		}
	}
}

func (e *Engine) sendLocks(l *link) {
	frame := []byte{byte(oplog.Grants)}
	e.Shards.Walk(func(h *lockcore.Held) {
		if len(frame) >= l.partSize() {
			l.queueFrame(frame)
			frame = frame[:1]
		}
		frame = oplog.AppendHeld(frame, h)
	}, func(*lockcore.Waiting) {})

	l.queueFrame(frame)
	l.queueControl(&message{SentLocks: new(e.offeredCopy())})
}

// gatherLocks asks for the copies whose locks this node may lack, and reports whether all have arrived. All
// listed peers must be present.
func (e *Engine) gatherLocks() (complete bool) {
	complete = e.raftLog.Loaded()
	for _, p := range e.listed() {
		l := p.link
		if l.gathered == nil && l.offered.LosesLocksTo(e.raftLog.State().Descent) {
			l.gathered = new(gathered)
			l.queueControl(&message{WantsLocks: true})
		}
		complete = complete && (l.gathered == nil || l.gathered.descent != nil)
	}
	return complete
}

// mergeGathered merges the copies that have arrived. The caller must found the cluster next.
func (e *Engine) mergeGathered() {
	for _, p := range e.listed() {
		g := p.link.gathered
		p.link.gathered = nil
		if g != nil && g.descent.LosesLocksTo(e.raftLog.State().Descent) {
			e.mergeCopy(g)
		}
	}
}

func (e *Engine) mergeCopy(g *gathered) {
	state := *e.raftLog.State()

	// This ends the outage so far, which must not be subtracted from the peer's final leases.
	e.Shards.StartClock()
	e.Shards.StopClock(state.Time)

	e.Merge(g.descent.Into(state.Descent, slices.Values(g.holders)))

	state.Descent = state.Descent.With(*g.descent)
	e.raftLog.Reset(e.raftLog.Identity(), state)
}
