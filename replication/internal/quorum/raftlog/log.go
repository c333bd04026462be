package raftlog

import (
	"errors"
	"math"
	"sync"
	"time"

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
	// Mutex guards the log. Background work locks it before it reports its result.
	Mutex    sync.Locker
	Listener Listener
	// BeforeRewrite is called without the mutex before a new journal replaces the locks on the disk. It may
	// block, so that a doubt about those locks is saved first. It calls progress whenever the disk answers.
	BeforeRewrite func(progress func())
}

// Listener receives the results of the log's disk work. The log calls it with the mutex held.
type Listener interface {
	// Stored delivers the responses of messages that were passed to [Log.Append] and are now synced.
	Stored(responses []*pb.Message)
	// Progressed is called after each piece of background work, whether it succeeded or failed.
	Progressed()
	// Slowest returns the last index of the follower that lags most. Compaction keeps later entries.
	Slowest() (index uint64)
	// Offer asks an event loop to run a write soon, without the mutex, and reports whether it will.
	Offer(write func(), expected time.Duration) (taken bool)
}

// foundingIndex is the index of a new cluster's first snapshot. No entry has this index, so the founder
// must send a snapshot to every other node.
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
	// tableVersion grows whenever the tables or the log are replaced, which voids a snapshot in progress.
	tableVersion uint64
	// memberAddedAt is the index of the entry that added the newest learner. Raft on that learner rejects
	// an older snapshot, because it does not list the learner.
	memberAddedAt uint64
	// halted reports whether the log has stopped at data that it cannot use. Only Reset clears it.
	halted bool
	// reloadDue reports whether the next Flush must begin to reload the tables.
	reloadDue bool

	disk
	// outgoing are the snapshots that this node is sending. incoming is the one that it is receiving or
	// reloading, or nil.
	outgoing []*Outgoing
	incoming *Incoming
}

// New returns a log. Call Restore or Reset before using it.
func New(p Parts) *Log {
	l := &Log{Parts: p, replayer: store.Replayer{Shards: p.Shards}}
	l.files = journal.NewFiles(store.WithProgress(p.Dir, l.noteProgress))
	return l
}

// Restore loads the log and the tables from a journal that [Owns] accepts. After an error, the caller must
// call Reset.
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

// Reset discards the log and begins an empty one. It leaves the tables as they are, and s must describe
// them. If s has members, the tables become the first snapshot of a new cluster.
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

// resetMemory replaces the log in memory with one that starts after s, and schedules a rewrite.
func (l *Log) resetMemory(id Identity, s State) {
	l.identity, l.state, l.hard = id, s, hardState{term: s.Term, commit: s.Index}
	l.memory, l.memberAddedAt = raft.NewMemoryStorage(), 0
	l.dropIncoming()
	l.reloadDue = false
	if s.Index > 0 {
		_ = l.memory.ApplySnapshot(&pb.Snapshot{Metadata: s.metadata()}) // It fails only if the storage has a newer snapshot.
	}
	l.tableVersion++
	l.responses, l.inFlight, l.needsRewrite = nil, nil, true
}

// ApplyUncommitted applies all remaining entries to the tables, committed or not. Afterwards the caller
// must reset or close the log, because Raft may still replace those entries.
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
	l.updateClock(false) // The entries may have counted a part of the outage already.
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

// Formed reports whether the cluster has committed an entry, or has only one member. A cluster that is not
// formed has answered no client, so the node may still leave it for another one.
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

// Append adds the hard state, the snapshot and the entries of a [pb.MsgStorageAppend] to the log. The
// listener receives the message's responses after Flush has synced them.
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

// Storage returns the log as storage for a new [raft.RawNode]. That node must treat all entries up to
// [Log.State] as applied.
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
