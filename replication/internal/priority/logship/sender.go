package logship

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// SenderListener learns about the sender's followers. It may call the sender.
type SenderListener interface {
	// FollowerInSync is called when a standby has confirmed a complete copy.
	FollowerInSync(addr string)
	// FollowerLost is called when a peer stops receiving entries, except by DropAll.
	FollowerLost(addr string, wasInSync bool)
}

// Sender records this node's decisions and sends copies to peers.
type Sender struct {
	// Listener must be set before the first peer joins.
	Listener SenderListener

	env    *env.Env
	log    *oplog.Log
	shards *shards.Set
	memory *quota.Memory
	gate   *service.Gate

	recording atomic.Bool
	logID     uint64
	// base is the copy with which this log began. A peer with that copy needs only the log.
	base oplog.Position
	// indexBase is the number of entries in this node's earlier logs. It keeps the indexes at the
	// gate growing, and changes only while no shard decides.
	indexBase uint64

	peers       []string
	synchronous bool
	// holding reports whether the gate must not advance.
	holding bool
	// limit is the result of asyncLimit. The gate stays open until a decision passes it, because replies are
	// cheaper then.
	limit atomic.Uint64
	// stopping reports whether a planned stop has begun.
	stopping bool
	// followers has every link with a follower. listed has those on the peers list, in its order.
	followers map[string]*Link
	listed    atomic.Pointer[[]*Link]
	batching  batching
}

var errStalled = errors.New("timed out waiting for the standby's acknowledgement")

// NewSender returns a sender that records nothing yet.
func NewSender(e *env.Env, log *oplog.Log, set *shards.Set, memory *quota.Memory, gate *service.Gate) *Sender {
	s := &Sender{env: e, log: log, shards: set, memory: memory, gate: gate, followers: make(map[string]*Link)}
	s.limit.Store(service.GateOpen)
	s.relist()
	return s
}

// Configure applies a peers list and the current options. If the replication mode has changed,
// the standbys have to join again.
func (s *Sender) Configure(peers []string) {
	s.peers = peers
	if synchronous := s.env.Options().Sync; synchronous != s.synchronous {
		s.synchronous = synchronous
		for _, l := range *s.listed.Load() {
			s.Drop(l) // At once, so that no handoff uses the link.
			l.Close(engine.ErrReconfigured)
		}
	}
	s.relist()
}

// StartLog begins the log of a generation, on top of the copy at base. Without peers nothing is
// recorded. No shard may decide meanwhile.
func (s *Sender) StartLog(generation, logID uint64, base oplog.Position, hasPeers bool) {
	s.logID, s.base = logID, base
	s.log.Reset(generation, 0)
	s.log.Keep(hasPeers)
	s.recording.Store(hasPeers)
}

// EndLog drops all followers and returns the log's final position. No shard may decide meanwhile.
func (s *Sender) EndLog() oplog.Position {
	s.indexBase += s.log.Last()
	s.recording.Store(false)
	s.DropAll()
	return s.Position()
}

// IndexBase returns the last index that a reply has waited for at the gate. Call it after EndLog.
func (s *Sender) IndexBase() uint64 { return s.indexBase }

// SkipTo continues after the indexes that the other engine has used at the gate.
func (s *Sender) SkipTo(index uint64) { s.indexBase = max(s.indexBase, index) }

// Position returns the end of the log.
func (s *Sender) Position() oplog.Position {
	generation, last := s.log.End()
	return oplog.Position{Generation: generation, Index: last, LogID: s.logID}
}

// Base returns the position of the copy with which the log began.
func (s *Sender) Base() oplog.Position { return s.base }

// Record implements [shards.Recorder]. Shards call it concurrently.
func (s *Sender) Record(effects []lockcore.Effect, entries oplog.Encoded, batched bool) (index uint64, mustSend bool) {
	if !s.recording.Load() {
		return 0, false
	}

	index = s.indexBase + s.log.AppendRaw(entries.Bytes)
	if limit := s.limit.Load(); index > limit {
		s.gate.CloseAt(limit)
	}
	newlyAwaited := s.gate.Active() && slices.ContainsFunc(effects, hasReply) && s.batching.await(index)
	mustSend = entries.Count > 0 || newlyAwaited
	if mustSend && !batched {
		s.notify(peer.Conn.Wake)
	}
	return index, mustSend
}

func hasReply(e lockcore.Effect) bool { return e.Conn != nil }

// StartSync answers a standby's request to join this active node.
func (s *Sender) StartSync(l *Link, join oplog.JoinFrame) {
	s.start(l, join, &follower{start: s.Position(), ackEachFrame: s.env.Options().Sync})
}

// StartFetch answers a request for this standby's copy, which is at the given position.
func (s *Sender) StartFetch(l *Link, join oplog.JoinFrame, own oplog.Position) {
	s.start(l, join, &follower{start: own, fetch: true, snapshotsOnly: !s.log.Has(own.Generation, own.Index)})
}

func (s *Sender) start(l *Link, join oplog.JoinFrame, f *follower) {
	f.progressAt = s.env.Now()
	f.lag.reset(f.progressAt, f.start.Index)
	f.reader = oplog.Reader{Generation: f.start.Generation, Index: f.start.Index}
	after, resume := s.resumePoint(f, join.Position)
	if resume {
		f.reader.Index = after
		f.become(streaming)
	}
	f.pace, f.allowed = newPace(f.progressAt, f.reader.Index), f.start.Index+minLead
	s.Drop(l)
	l.Queue(oplog.AppendBegin(nil, oplog.BeginFrame{
		ID: join.ID, Generation: f.start.Generation, Index: f.reader.Index, LogID: f.start.LogID,
		Resume: resume, AckEachFrame: f.ackEachFrame,
	}))
	l.setFollower(f)
	s.followers[l.Addr()] = l
	s.relist()
	l.Wake()
}

// resumePoint returns the index after which a peer at p can continue without snapshots.
//
// A standby that has exactly what the active node started with, as after a handoff, needs none.
func (s *Sender) resumePoint(f *follower, p oplog.Position) (after uint64, ok bool) {
	switch {
	case p.LogID == 0 || p.SyncingGeneration != 0 || f.start.SyncingGeneration != 0:
		return 0, false
	case p.LogID == f.start.LogID && p.Index <= f.start.Index:
		after = p.Index
	case f.fetch || p != s.base:
		return 0, false
	}
	return after, s.log.Has(f.start.Generation, after)
}

// Drop stops sending to a peer.
func (s *Sender) Drop(l *Link) {
	if l.follower == nil {
		return
	}
	wasInSync := l.InSync()
	l.setFollower(nil)
	delete(s.followers, l.Addr())
	s.relist()
	s.Listener.FollowerLost(l.Addr(), wasInSync)
}

// DropAll stops sending to all peers.
func (s *Sender) DropAll() {
	for _, l := range s.followers {
		l.setFollower(nil)
	}
	clear(s.followers)
	s.relist()
}

// SetCopyLimit notes the memory that a peer has for its copy.
func (s *Sender) SetCopyLimit(l *Link, limit int64) {
	l.copyLimit = max(0, limit)
	s.relist()
}

// relist updates everything that depends on the set of followers.
func (s *Sender) relist() {
	var listed []*Link
	var smallest int64
	for _, addr := range s.peers {
		if l := s.followers[addr]; l != nil {
			listed = append(listed, l)
			if l.copyLimit > 0 && (smallest == 0 || l.copyLimit < smallest) {
				smallest = l.copyLimit
			}
		}
	}
	s.memory.SetStandbyLimit(smallest)
	s.listed.Store(&listed)
	s.finishRound()
}

// CloseGate delays the replies to all decisions of a new log, until [Sender.SettleGate] no longer holds them.
// Replies that still wait for an entry of the previous log go on waiting.
func (s *Sender) CloseGate() {
	s.holding = true
	s.gate.Advance(min(s.gate.Acked(), s.indexBase))
}

// SettleGate makes the gate match the followers that are left. With hold, it releases no reply until the
// next call. The loss of a follower does not open the gate by itself, because that follower may have left
// to take over. The caller must first find out whether this node is still active.
func (s *Sender) SettleGate(hold bool) {
	s.holding = hold
	s.advanceGate()
}

// advanceGate releases the replies that all standbys in sync have acknowledged. With asynchronous replication it
// releases those within the lead.
func (s *Sender) advanceGate() {
	acked, limit := service.GateOpen, service.GateOpen
	if s.env.Options().Sync {
		for _, l := range *s.listed.Load() {
			if l.InSync() {
				acked = min(acked, s.indexBase+l.follower.acked)
			}
		}
	} else {
		limit = s.asyncLimit()
	}
	s.limit.Store(limit)
	if s.indexBase+s.log.Last() > limit {
		acked = limit
	}
	if s.holding {
		acked = min(acked, s.gate.Acked())
	}
	s.gate.Advance(acked)
}

// HandleAck notes a standby's progress.
func (s *Sender) HandleAck(l *Link, ack oplog.AckFrame) {
	f := l.follower
	if f == nil || f.fetch || ack.Generation != f.start.Generation {
		return
	}
	last := s.log.Last()
	if ack.Index > f.acked || ack.Index == last {
		f.progressAt = s.env.Now()
	}
	f.acked = max(f.acked, ack.Index)
	if ack.Complete {
		f.lag.update(f.progressAt, f.acked, last)
	}
	s.allowReplies(f)
	if ack.Complete && f.is(streaming) {
		f.become(inSync)
		s.Listener.FollowerInSync(l.Addr())
	}
	s.advanceGate()
	s.finishRound()
}

// DropStalled disconnects standbys that send heartbeats but acknowledge nothing. They would delay
// synchronous replies for ever.
func (s *Sender) DropStalled() {
	last, now := s.log.Last(), s.env.Now()
	for _, addr := range s.peers {
		l := s.followers[addr]
		if l == nil {
			continue
		}
		switch f := l.follower; {
		case !f.is(inSync):
			f.progressAt = now
		case f.acked == last:
			f.progressAt = now
			f.lag.reset(now, last)
		case f.progressAt.Add(s.env.Options().FailureTimeout) <= now:
			s.Drop(l)
			l.Close(errStalled)
		}
	}
}

// CountInSync returns the number of standbys in sync.
func (s *Sender) CountInSync() (count int) {
	for _, l := range *s.listed.Load() {
		if l.InSync() {
			count++
		}
	}
	return count
}

// Acknowledged returns the last entry that all standbys in sync have.
func (s *Sender) Acknowledged() uint64 {
	acked := s.log.Last()
	for _, l := range *s.listed.Load() {
		if l.InSync() {
			acked = min(acked, l.follower.acked)
		}
	}
	return acked
}

// HasWholeLog reports whether a peer is in sync, and has acknowledged the last entry.
func (s *Sender) HasWholeLog(l *Link) bool { return l.InSync() && l.follower.acked == s.log.Last() }

// Lag returns how many entries a peer lacks and the age of its copy. It reports whether the peer
// is a follower.
func (s *Sender) Lag(l *Link) (missing uint64, age time.Duration, ok bool) {
	if l.follower == nil {
		return 0, 0, false
	}
	return s.log.Last() - l.follower.acked, s.env.Now().Since(l.follower.lag.completeAt), true
}
