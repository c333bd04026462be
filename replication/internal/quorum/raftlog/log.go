package raftlog

import (
	"errors"
	"math"
	"sync"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// Parts are the parts of a node that the log uses.
type Parts struct {
	Env     *env.Env
	Shards  *shards.Set
	Batcher *Batcher
	Dir     journal.Dir
	Budget  journal.Budget
	// Mutex guards the log. Its background work takes it to report back.
	Mutex    sync.Locker
	Listener Listener
}

// Listener is called with the mutex held.
type Listener interface {
	// Stored returns the responses of a message that was passed to [Log.Append].
	Stored(responses []*pb.Message)
	// Progressed ends each report of the background work.
	Progressed()
	// Slowest returns the last entry of the follower that lags the most.
	Slowest() (index uint64)
}

// foundingIndex is the index of a new cluster's snapshot. No entry has it, so every other node begins
// with a snapshot.
const foundingIndex = 1

// Log is the Raft log of one node.
type Log struct {
	Parts
	identity Identity
	memory   *raft.MemoryStorage
	hard     hardState

	state    State
	mode     tableMode
	replayer store.Replayer
	clock    clockState
	// version counts how often the tables were replaced.
	tableVersion uint64
	// memberAddedAt is the entry that added the last learner, which needs a snapshot that lists it.
	memberAddedAt uint64
	// halted reports whether the log has met data that it cannot use. It stays so until a restart.
	halted bool

	disk
	// outgoing are the snapshots that are being sent. incoming is nil unless one is arriving.
	outgoing []*Outgoing
	incoming *Incoming
}

// New returns a log that needs Restore or Reset.
func New(p Parts) *Log {
	l := &Log{Parts: p, replayer: store.Replayer{Shards: p.Shards}}
	l.files = journal.NewFiles(p.Dir)
	return l
}

// Restore takes up a journal that [Owns] accepts. After an error the log needs Reset.
func (l *Log) Restore(c journal.Contents) error {
	next := recordsOf(c.Snapshot)
	head, err := readSnapshotHead(next)
	if err != nil {
		return err
	}
	l.resetMemory(head.identity, head.state)
	for _, record := range append([][]byte{head.entries}, c.Log...) {
		if l.hard, err = readEntries(record, l.restoreEntry); err != nil {
			return err
		}
	}
	if l.hard.commit = max(l.hard.commit, head.state.Index); l.hard.commit > l.Last() || head.identity.Node == 0 {
		return errMalformed
	}
	l.memberAddedAt = l.hard.commit
	return l.load(head.state, next, l.hard.commit)
}

func (l *Log) restoreEntry(e *pb.Entry) error {
	if e.GetIndex() <= l.state.Index || e.GetIndex() > l.Last()+1 {
		return errMalformed
	}
	return l.memory.Append([]*pb.Entry{e})
}

// Reset begins an empty log. The tables keep their content, which the given state describes.
func (l *Log) Reset(id Identity, s State) {
	s.Index, s.Term, s.Decisions, s.Ended = 0, 0, 0, false
	if len(s.Members) > 0 {
		s.Index, s.Term = foundingIndex, 1
	}
	l.resetMemory(id, s)
	l.mode, l.halted = following, false
	l.setMarks(func(int) uint64 { return 0 })
	l.Shards.StopClock(s.Time)
}

func (l *Log) resetMemory(id Identity, s State) {
	l.identity, l.state, l.hard = id, s, hardState{term: s.Term, commit: s.Index}
	l.memory, l.memberAddedAt = raft.NewMemoryStorage(), 0
	l.dropIncoming()
	if s.Index > 0 {
		_ = l.memory.ApplySnapshot(&pb.Snapshot{Metadata: s.metadata()}) // It fails only for an older one.
	}
	l.tableVersion++
	l.responses, l.inFlight, l.needsRewrite = nil, nil, true
}

// ApplyUncommitted applies the rest of the log to the tables. Only Reset may follow.
func (l *Log) ApplyUncommitted() error {
	if l.mode != following || l.halted {
		return errors.Join(errors.New("its locks are not loaded"), l.err)
	}
	for _, e := range l.entriesAfter(l.state.Index) {
		if _, err := l.apply(&l.state, e, true); err != nil {
			l.halt(err)
			return err
		}
	}
	return nil
}

// UnappliedDecisions counts the decisions that ApplyUncommitted would apply.
func (l *Log) UnappliedDecisions() (count uint64) {
	for _, e := range l.entriesAfter(l.state.Index) {
		if head, _, err := readHead(e.GetData(), kindBatch); err == nil && e.GetType() == pb.EntryNormal {
			count += head[2]
		}
	}
	return count
}

func (l *Log) entriesAfter(index uint64) []*pb.Entry {
	entries, _ := l.memory.Entries(index+1, l.Last()+1, math.MaxUint64) // It fails only if there are none.
	return entries
}

// Identity returns the owner of the log.
func (l *Log) Identity() Identity { return l.identity }

// State returns the state after the last applied entry. The caller must not change it.
func (l *Log) State() *State { return &l.state }

// Formed reports whether the cluster has committed an entry. Until then no client has had a reply
// from it, and the node may still join another one. A sole voter needs no other node's consent.
func (l *Log) Formed() bool { return l.hard.commit > foundingIndex || len(l.state.Members) == 1 }

// Last returns the index of the last entry, which may not be on the disk yet.
func (l *Log) Last() uint64 {
	last, _ := l.memory.LastIndex()
	return last
}

// LastTerm returns the term of the last entry.
func (l *Log) LastTerm() uint64 {
	term, _ := l.memory.Term(l.Last())
	return term
}

// Append handles Raft's [pb.MsgStorageAppend]. The listener gets its responses once it is synced.
func (l *Log) Append(m *pb.Message) {
	if m.Term != nil {
		l.mustSync = l.mustSync || m.GetTerm() != l.hard.term || m.GetVote() != l.hard.vote
		l.hard = hardState{m.GetTerm(), m.GetVote(), m.GetCommit()}
	}
	if m.GetSnapshot() != nil {
		l.install(m.GetSnapshot())
	}
	if entries := m.GetEntries(); len(entries) > 0 {
		_ = l.memory.Append(entries) // It returns no errors.
		l.pending, l.mustSync = l.pendingRecord().with(entries), true
		for _, e := range entries {
			l.entryBytes += entryOverhead + int64(len(e.GetData()))
		}
	}
	l.responses = append(l.responses, m.GetResponses()...)
}

// Storage returns the log for a new Raft node, which starts after [Log.State].
func (l *Log) Storage() raft.Storage { return storage{l.memory, l} }

type storage struct {
	*raft.MemoryStorage
	log *Log
}

func (s storage) InitialState() (*pb.HardState, *pb.ConfState, error) {
	h := s.log.hard
	return &pb.HardState{Term: new(h.term), Vote: new(h.vote), Commit: new(h.commit)}, s.log.state.metadata().GetConfState(), nil
}

func (s storage) Snapshot() (*pb.Snapshot, error) { return s.log.snapshotForPeer() }
