package raftlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// tableMode says how the tables relate to the applied entries.
type tableMode uint8

const (
	// following means that the tables contain the applied entries. A shard that was loaded from a snapshot
	// may also contain later committed decisions, up to its mark.
	following tableMode = iota
	// leading means that the tables make the decisions, so they contain each batch before it is proposed.
	leading
	// unloaded means that the tables lack the locks. Either an [Incoming] is filling them, or they are
	// empty until the log can read its snapshot again.
	unloaded
)

// Apply applies a committed entry, and reports whether it held a batch. If it held a change of members,
// Apply returns the change, which the caller must pass to Raft.
func (l *Log) Apply(e *pb.Entry) (wasBatch bool, change *pb.ConfChange) {
	if e.GetIndex() <= l.state.Index || l.halted {
		return false, nil // A snapshot already covers the entry, or the log has halted.
	}
	change, err := l.apply(&l.state, e, l.mode == following)
	if err != nil {
		l.halt(fmt.Errorf("applying entry %d: %w", e.GetIndex(), err))
		return false, nil
	}
	if change != nil {
		l.mustSync = true // Without the commit index, a restart would return to the earlier voters.
		if change.GetType() == pb.ConfChangeAddLearnerNode {
			l.memberAddedAt = e.GetIndex()
		}
	}
	if wasBatch = change == nil && len(e.GetData()) > 0; wasBatch {
		l.updateClock(e.GetTerm() == l.hard.term)
	}
	return wasBatch, change
}

// apply advances s by one entry. If toTables is set, it also applies the entry's decisions to the tables.
func (l *Log) apply(s *State, e *pb.Entry, toTables bool) (change *pb.ConfChange, err error) {
	s.Index, s.Term = e.GetIndex(), e.GetTerm()
	if e.GetType() != pb.EntryNormal {
		change = new(pb.ConfChange)
		if e.GetType() != pb.EntryConfChange || proto.Unmarshal(e.GetData(), change) != nil || change.GetNodeId() == 0 {
			return nil, errMalformed
		}
		s.changeMembers(change)
		return change, nil
	}
	if len(e.GetData()) == 0 {
		return nil, nil
	}
	head, decisions, err := readHead(e.GetData(), kindBatch)
	if err != nil || head[1] > oplog.MaxGeneration {
		return nil, errMalformed
	}
	s.noteEpoch(head[1], decisions)
	s.Time, s.Generation = max(s.Time, lockcore.Instant(head[0])), max(s.Generation, head[1])
	l.replayer.Entries = s.Decisions
	if s.Decisions += head[2]; toTables {
		err = l.replayer.Apply(s.Time, decisions)
	}
	return nil, err
}

// Position says which decisions the tables contain, so that tests can compare the tables of two nodes.
type Position struct {
	Cluster, Term, Decisions uint64
	// Exact reports whether the cluster is formed, and the tables contain exactly the applied decisions.
	Exact bool
}

// Position returns the position of the tables.
func (l *Log) Position() Position {
	reflected := max(l.Batcher.decided(), slices.Max(l.replayer.Marks[:]))
	return Position{l.identity.Cluster, l.hard.term, l.state.Decisions, l.Formed() && l.Loaded() && reflected <= l.state.Decisions}
}

// Loaded reports whether the tables have the locks.
func (l *Log) Loaded() bool { return l.mode != unloaded }

// CanLead reports whether the caller may call Lead: the tables have applied every entry, and the log can
// append to the journal.
func (l *Log) CanLead() bool { return l.mode == following && l.Writable() && l.state.Index == l.Last() }

// Lead prepares the tables to make decisions, which puts them ahead of the log. It starts their clock at
// the log time.
func (l *Log) Lead() {
	l.mode = leading
	l.Batcher.reset(l.state.Decisions)
	l.Shards.LeadClock()
	l.clock.recordedEpoch = l.Shards.RecordEpoch()
}

// Follow undoes Lead. The caller must have suspended the shards. If the tables contain decisions that the
// log has not applied, Follow begins to reload them without those. Raft may still commit some of those
// decisions, and Apply then applies them like any other.
func (l *Log) Follow() {
	if l.Batcher.decided() == l.state.Decisions {
		l.mode = following
		l.setMarks(func(int) uint64 { return l.state.Decisions })
	} else {
		l.Shards.NoteUndo(l.state.Time)
		l.unload()
	}
	l.Batcher.reset(0)
	l.Shards.StopClock(l.state.Time)
	l.reload()
}

func (l *Log) setMarks(mark func(shard int) uint64) {
	for i := range l.replayer.Marks {
		l.Shards.At(i).Replay(func(*lockcore.Table) { l.replayer.Marks[i] = mark(i) })
	}
}

func (l *Log) unload() {
	l.mode = unloaded
	l.tableVersion++
	l.Shards.Clear()
}

// load replaces the tables and the state with a snapshot, and then applies the entries up to index upTo.
// next returns the snapshot's shards.
func (l *Log) load(state State, next records, upTo uint64) (err error) {
	l.unload()
	loaded := &loader{set: l.Shards}
	for err == nil {
		var record []byte
		if record, err = next(); err == nil {
			err = loaded.add(record)
		}
	}
	if !errors.Is(err, io.EOF) {
		l.unload()
		return err
	}
	return l.adoptLoaded(loaded, state, upTo)
}

// adoptLoaded makes the tables that a loader has filled follow the log. state is the state of their
// snapshot. It applies the entries after that state, up to index upTo.
func (l *Log) adoptLoaded(loaded *loader, state State, upTo uint64) (err error) {
	l.setMarks(func(shard int) uint64 { return loaded.marks[shard] })
	l.replayer.Owners = loaded.owners
	var entries []*pb.Entry
	if upTo > state.Index {
		entries, err = l.memory.Entries(state.Index+1, upTo+1, math.MaxUint64)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		_, err = l.apply(&state, entries[i], true)
	}
	if err != nil || !loaded.complete() || state.Index != upTo {
		l.unload()
		return errors.Join(errMalformed, err)
	}
	l.state, l.mode = state, following
	l.Shards.StopClock(state.Time)
	l.updateClock(false)
	return nil
}

// loader fills empty tables with the shards of a snapshot.
type loader struct {
	set    *shards.Set
	next   int
	marks  store.Marks
	owners oplog.Owners
}

func (d *loader) add(record []byte) (err error) {
	if d.complete() {
		return errMalformed
	}
	if d.marks[d.next], err = store.LoadShard(d.set.At(d.next), record, &d.owners); err != nil {
		return errors.Join(errMalformed, err)
	}
	d.next++
	return nil
}

func (d *loader) complete() bool { return d.next == shards.Count }
