package reconcile

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// MaxHistory is the number of decisions above which the history is dropped.
	MaxHistory = 1 << 18
	// MaxHandoffHistory is the largest history that a handoff passes on, because clients wait.
	MaxHandoffHistory = 1 << 14
	decisionsPerPart  = 2 << 10
)

// history records which keys were granted since the cluster started, and which holders have learnt
// that they hold nothing. The first active node keeps it until every peer is back in sync.
type history struct {
	// complete reports whether every decision is recorded. Recording stops once it is false.
	complete atomic.Bool
	size     atomic.Int64
	// Each set is guarded by the mutex of its shard.
	decisions [shards.Count]map[fingerprint]bool

	began lockcore.Instant
	// firstGeneration is where the history begins. Locks saved before minGeneration are stale,
	// because another node has been active since.
	firstGeneration, minGeneration uint64
	// returned has the peers that have been in sync since the history began.
	returned map[string]bool
	// offered is the active node's history from its last offer of a handoff.
	offered []engine.HistoryPart
}

// StartHistory begins a history. Call it when this node is the first to be active after a start.
func (r *Reconciler) StartHistory(firstGeneration, minGeneration uint64) {
	h := &r.history
	h.firstGeneration, h.minGeneration, h.began, h.returned = firstGeneration, minGeneration, r.env.Now(), make(map[string]bool)
	for i := range shards.Count {
		r.inShard(i, func() { h.decisions[i] = nil })
	}
	h.size.Store(0)
	h.complete.Store(true)
}

// HasHistory reports whether this node can merge saved locks.
func (r *Reconciler) HasHistory() bool { return r.history.complete.Load() }

// DropHistory ends the history. Call it when another node has decided anything.
func (r *Reconciler) DropHistory() { r.history.complete.Store(false) }

// PeerReturned notes that a peer is in sync, and ends the history once all other nodes are.
func (r *Reconciler) PeerReturned(addr string, others []string) {
	if !r.HasHistory() {
		return
	}
	r.history.returned[addr] = true
	if !slices.ContainsFunc(others, func(other string) bool { return !r.history.returned[other] }) {
		r.DropHistory()
	}
}

// NoteStartGeneration notes the generation that a peer had stored before its start.
func (r *Reconciler) NoteStartGeneration(generation uint64) {
	if h := &r.history; generation < h.firstGeneration {
		h.minGeneration = max(h.minGeneration, generation)
	}
}

func (r *Reconciler) inShard(index int, f func()) {
	r.shards.At(index).With(0, func(*lockcore.Table, lockcore.Instant) { f() })
}

func (h *history) record(shard int, effects []lockcore.Effect, mergedToken uint64, tokens *shards.Tokens, rules *access.Rules) {
	for i := range effects {
		e := &effects[i]
		key := fingerprintOf(e.Key)
		switch {
		case h.decisions[shard][key]: // An exclusive grant invalidates any saved lock of the key.
		case e.Kind == lockcore.Granted && e.Token != mergedToken && e.Limit.Shared():
			h.add(shard, key.sharedGrant())
		case e.Kind == lockcore.Granted && e.Token != mergedToken:
			h.add(shard, key)
		case e.Limit.Shared() && tokens.IsOwn(e.Token): // No node has saved it, and there are many.
		case e.Kind == lockcore.Released, e.Kind == lockcore.Expired:
			h.add(shard, key.endedToken(e.Token, privileged))
		case e.Kind == lockcore.Refused && e.Op != lockcore.OpAcquire && e.Refusal != lockcore.Denied:
			for _, by := range claimantOf(rules, e).recordedAs(make([]claimant, 0, 2)) {
				h.add(shard, key.endedToken(e.Token, by))
			}
		case e.Kind == lockcore.Cancelled && !wasWaiting(e, effects[:i]):
			h.add(shard, key.endedAcquire(e.Owner, e.Acquire))
		}
	}
}

// wasWaiting reports whether a cancel has ended a waiter, according to the effects before it.
func wasWaiting(cancel *lockcore.Effect, before []lockcore.Effect) bool {
	return slices.ContainsFunc(before, func(e lockcore.Effect) bool {
		return e.Kind == lockcore.Withdrawn && e.Acquire == cancel.Acquire && e.Owner.Client == cancel.Owner.Client
	})
}

func (h *history) add(shard int, f fingerprint) {
	switch {
	case h.decisions[shard][f]:
	case h.size.Add(1) > MaxHistory:
		h.complete.Store(false)
	case h.decisions[shard] == nil:
		h.decisions[shard] = map[fingerprint]bool{f: true}
	default:
		h.decisions[shard][f] = true
	}
}

// SendHistory passes the history to the successor before a handoff. No shard may decide meanwhile.
func (r *Reconciler) SendHistory(p *Peer) {
	h := &r.history
	if !r.HasHistory() || h.size.Load() > MaxHandoffHistory {
		return
	}
	send := func(shard int, decisions []byte) {
		p.Link.QueueControl(engine.MergeMessage{History: &engine.HistoryPart{
			FirstGeneration: h.firstGeneration, MinGeneration: h.minGeneration, Shard: uint(shard), Age: r.env.Now().Since(h.began), Decisions: decisions,
		}})
	}
	send(0, nil) // An empty history is a history too.
	for i := range shards.Count {
		var decisions []byte
		r.inShard(i, func() {
			for f := range h.decisions[i] {
				decisions = binary.BigEndian.AppendUint64(decisions, uint64(f))
			}
		})
		for part := range slices.Chunk(decisions, 8*decisionsPerPart) {
			send(i, part)
		}
	}
}

// AddHistory collects a part of the peer's history.
func (p *Peer) AddHistory(part *engine.HistoryPart) {
	if len(p.history) < 1+shards.Count+MaxHandoffHistory/decisionsPerPart {
		p.history = append(p.history, *part)
	}
}

// HandoffOffered notes that the peer has sent its whole history, if it has one.
func (r *Reconciler) HandoffOffered(p *Peer) { r.history.offered, p.history = p.history, nil }

// InheritHistory continues the previous active node's history after a handoff.
func (r *Reconciler) InheritHistory() {
	h := &r.history
	parts := h.offered
	if h.offered = nil; len(parts) == 0 {
		return
	}
	r.StartHistory(parts[0].FirstGeneration, parts[0].MinGeneration)
	h.began -= lockcore.Instant(parts[0].Age)
	for _, part := range parts {
		shard := int(part.Shard % shards.Count)
		r.inShard(shard, func() {
			for rest := part.Decisions; len(rest) >= 8; rest = rest[8:] {
				h.add(shard, fingerprint(binary.BigEndian.Uint64(rest)))
			}
		})
	}
}
