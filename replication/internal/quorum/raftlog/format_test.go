package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

var (
	anna = &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1"}
	bert = &lockcore.Owner{Client: "bert............", Addr: "192.0.2.2:2"}
)

func newLog() *Log {
	e, ledger := env.New(env.Real()), new(quota.Ledger)
	ledger.Configure(e.Options())
	return New(Parts{Env: e, Shards: shards.New(e, service.NewState(), ledger), Batcher: new(Batcher), Dir: new(memdisk.Dir), Mutex: new(sync.Mutex)})
}

func granted(key string, token uint64, owner *lockcore.Owner) oplog.Entry {
	return oplog.Entry{Kind: oplog.Granted, Key: []byte(key), Token: token, Owner: owner, Tag: token, Lease: time.Minute, Remaining: time.Minute}
}

func batchEntry(index, term uint64, at time.Duration, decisions ...oplog.Entry) *pb.Entry {
	data := make([]byte, headSize)
	putHead(data, kindBatch, uint64(at), 946684801, uint64(len(decisions)))
	for i := range decisions {
		data = oplog.AppendEntry(data, &decisions[i])
	}
	return &pb.Entry{Index: new(index), Term: new(term), Type: pb.EntryNormal.Enum(), Data: data}
}

func learnerEntry(index, term, node uint64, addr string) *pb.Entry {
	data, _ := proto.Marshal(&pb.ConfChange{Type: pb.ConfChangeAddLearnerNode.Enum(), NodeId: new(node), Context: []byte(addr)})
	return &pb.Entry{Index: new(index), Term: new(term), Type: pb.EntryConfChange.Enum(), Data: data}
}

func recordOf(h hardState, entries ...*pb.Entry) []byte {
	return newEntriesRecord(nil).with(entries).finish(h)[payloadStart:]
}

// sampleRecords are the log of testdata/quorum-1. Its snapshot has the lock "old". A new leader replaces
// the fifth entry, and has not committed the last one.
func sampleRecords() [][]byte {
	return [][]byte{
		recordOf(hardState{2, 11, 3},
			batchEntry(4, 2, 20*time.Second, granted("one", 2, anna),
				oplog.Entry{Kind: oplog.Queued, Key: []byte("one"), Owner: bert, Tag: 7, Lease: time.Minute, Remaining: time.Hour}),
			batchEntry(5, 2, 21*time.Second, granted("replaced", 3, bert))),
		recordOf(hardState{3, 22, 6}, learnerEntry(5, 3, 44, "d:4"), batchEntry(6, 3, 30*time.Second),
			batchEntry(7, 3, 31*time.Second, oplog.Entry{Kind: oplog.Released, Key: []byte("old"), Token: 1})),
	}
}

func readSample(tb testing.TB) journal.Contents {
	c, err := journal.Read(journal.OSDir("testdata/quorum-1"))
	if err != nil || c.Damage != nil || !Owns(c) {
		tb.Fatalf("got %v with damage %v, want a quorum's log", err, c.Damage)
	}
	return c
}

func expectLocks(t *testing.T, l *Log, want ...string) {
	t.Helper()
	var got []string
	l.Shards.Walk(func(h *lockcore.Held) {
		got = append(got, fmt.Sprintf("%.4s holds %s with %d for %s", h.Owner.Client, h.Key, h.Token, h.Left))
	}, func(w *lockcore.Waiting) {
		got = append(got, fmt.Sprintf("%.4s awaits %s", w.Owner.Client, w.Key))
	})
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A release that changes the format must add a directory here and keep reading the earlier ones.
func TestLogsOfEarlierReleasesStayReadable(t *testing.T) {
	t.Parallel()
	c, l := readSample(t), newLog()
	if err := l.Restore(c); err != nil {
		t.Fatal(err)
	}
	want := State{
		Index: 6, Term: 3, Time: lockcore.Instant(30 * time.Second), Generation: 946684801, Decisions: 3,
		Members: []Member{{11, "a:1", true}, {22, "b:2", true}, {33, "c:3", true}, {44, "d:4", false}},
		Origin:  oplog.Position{Generation: 946684800, Index: 9},
	}
	if !reflect.DeepEqual(*l.State(), want) || l.Identity() != (Identity{5, 11, "a:1"}) || l.hard != (hardState{3, 22, 6}) || l.Last() != 7 {
		t.Errorf("got the state %+v, the identity %+v, the hard state %+v and the last entry %d", *l.State(), l.Identity(), l.hard, l.Last())
	}
	expectLocks(t, l, "anna holds old with 1 for 40s", "anna holds one with 2 for 50s", "bert awaits one")
	if !reflect.DeepEqual(c.Log, sampleRecords()) {
		t.Error("the records are now written differently")
	}
}

func TestRecoveryAppliesUncommittedEntries(t *testing.T) {
	t.Parallel()
	l := newLog()
	if err := l.Restore(readSample(t)); err != nil {
		t.Fatal(err)
	}
	if err := l.ApplyUncommitted(); err != nil {
		t.Fatal(err)
	}
	expectLocks(t, l, "anna holds one with 2 for 49s", "bert awaits one") // The last entry is a second later.
}

func TestInvalidLogIsRefused(t *testing.T) {
	t.Parallel()
	add := func(record []byte) func(*journal.Contents) {
		return func(c *journal.Contents) { c.Log = append(c.Log, record) }
	}
	edit := func(record int, old, replacement string) func(*journal.Contents) {
		return func(c *journal.Contents) {
			c.Snapshot[record] = bytes.Replace(c.Snapshot[record], []byte(old), []byte(replacement), 1)
		}
	}
	for name, spoil := range map[string]func(*journal.Contents){
		"no shards":             func(c *journal.Contents) { c.Snapshot = c.Snapshot[:3] },
		"no entries":            func(c *journal.Contents) { c.Snapshot = c.Snapshot[:2] },
		"a truncated entry":     func(c *journal.Contents) { c.Log[1] = c.Log[1][:len(c.Log[1])-1] },
		"no ID":                 edit(0, `"node":11`, `"node":0`),
		"a member twice":        edit(1, `"node":22`, `"node":11`),
		"a negative time":       edit(1, `"time":`, `"time":-`),
		"a gap":                 add(recordOf(hardState{3, 22, 6}, batchEntry(9, 3, 0))),
		"a rewritten snapshot":  add(recordOf(hardState{3, 22, 6}, batchEntry(3, 3, 0))),
		"a commit past the end": add(recordOf(hardState{3, 22, 8})),
		"a member without ID":   add(recordOf(hardState{3, 22, 8}, learnerEntry(8, 3, 0, "e:5"))),
		"a token of zero":       add(recordOf(hardState{3, 22, 8}, batchEntry(8, 3, 0, granted("k", 0, anna)))),
	} {
		c := readSample(t)
		spoil(&c)
		if err := newLog().Restore(c); !errors.Is(err, errMalformed) {
			t.Errorf("%s: got %v, want errMalformed", name, err)
		}
	}
}

// peerData returns the sample's snapshot as every release sends it.
func peerData(tb testing.TB) (data []byte) {
	records := readSample(tb).Snapshot
	for _, record := range append(records[1:2:2], records[3:]...) {
		data = append(binary.LittleEndian.AppendUint32(data, uint32(len(record))), record...)
	}
	return data
}

func TestSnapshotForPeerIsReadInPieces(t *testing.T) {
	t.Parallel()
	l := newLog()
	l.Dir, l.identity = journal.OSDir("testdata/quorum-1"), Identity{5, 11, "a:1"}
	at := func(index uint64) *Outgoing {
		o := l.NewOutgoing(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: new(index)}})
		t.Cleanup(o.Close)
		return o
	}
	want, o := peerData(t), at(3)
	var got []byte
	for len(got) < len(want) {
		err := o.readPiece(100)
		if got = append(got, o.piece...); err != nil || len(o.piece) > 500 || o.bytes != int64(len(want)-len(got)) {
			t.Fatalf("after %d of %d bytes: got a piece of %d, %d left, and the error %v", len(got), len(want), len(o.piece), o.bytes, err)
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := at(2).readPiece(100); !errors.Is(err, errReplaced) {
		t.Errorf("another snapshot than Raft's: got %v, want errReplaced", err)
	}
}

func TestSnapshotForPeerHasTheNotes(t *testing.T) {
	t.Parallel()
	l := newLog()
	l.identity = Identity{5, 11, "a:1"}
	grant := granted("k", 7, anna.WithNote("demo"))
	l.Shards.Of(grant.Key).Replay(func(table *lockcore.Table) { _ = grant.Apply(0, table) })

	files := journal.NewFiles(l.Dir)
	defer files.Close()
	files.Restart()
	snapshot := files.NewSnapshot()
	for _, head := range readSample(t).Snapshot[:3] {
		snapshot.Add(append(journal.NewRecord(nil), head...))
	}
	store.AddShards(snapshot, l.Shards, l.Env, func(int) uint64 { return 0 })
	if err := errors.Join(snapshot.Finish(), snapshot.Commit()); err != nil {
		t.Fatal(err)
	}

	o := l.NewOutgoing(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: new(uint64(3))}})
	t.Cleanup(o.Close)
	if err := o.readPiece(1 << 20); err != nil || o.bytes != 0 {
		t.Fatalf("got %v with %d bytes left, want the whole snapshot", err, o.bytes)
	}

	peer := newLog()
	err := peer.BeginIncoming().Add(o.piece)
	if got := peer.Shards.Holders("k", 0, 1).Newest; err != nil || got.Token != 7 || got.Holder.Note != "demo" {
		t.Errorf("got %+v, %v; want the lock with its note", got, err)
	}
}

func TestSnapshotFromPeerIsAcceptedOnlyWhole(t *testing.T) {
	t.Parallel()
	receive := func(data []byte) (*Log, error) {
		l := newLog()
		in := l.BeginIncoming()
		for piece := range slices.Chunk(data, 7) {
			if err := in.Add(piece); err != nil {
				return l, err
			}
		}
		_, err := in.Finish()
		return l, err
	}
	whole := peerData(t)
	l, err := receive(whole)
	if err != nil || l.Shards.Items() != 1 {
		t.Errorf("got %d locks and the error %v, want 1", l.Shards.Items(), err)
	}
	last := len(whole) - lengthSize - len(readSample(t).Snapshot[2+shards.Count])
	for name, data := range map[string][]byte{
		"nothing": nil, "a byte less": whole[:len(whole)-1], "a shard less": whole[:last], "a shard more": slices.Concat(whole, whole[last:]),
	} {
		if _, err := receive(data); !errors.Is(err, errMalformed) {
			t.Errorf("%s: got %v, want errMalformed", name, err)
		}
	}
}

// A small entry needs several times its size on the disk in memory.
func TestEntriesAreCompactedBeforeTheyOutgrowTheMemory(t *testing.T) {
	t.Parallel()
	l := newLog()
	l.Env.UpdateOptions(func(o *config.Options) { o.Memory = 12 << 20 })
	l.Reset(Identity{Node: 1}, State{})
	for index := uint64(1); !l.compactionDue(); index++ {
		if index > 20_000 {
			t.Fatal("no compaction is due after 20,000 entries")
		}
		l.Append(&pb.Message{Entries: []*pb.Entry{batchEntry(index, 1, 0)}})
	}
	if l.newSnapshotJob(); l.Last() < 5000 || l.compactionDue() {
		t.Errorf("a compaction was due after %d entries, and the next one is due: %t", l.Last(), l.compactionDue())
	}
}

func TestProposedBatchIsNotWrittenAgain(t *testing.T) {
	t.Parallel()
	var b Batcher
	b.reset(0)
	var proposed, copies [][]byte
	for round := range uint64(3) {
		b.Take(func() (lockcore.Instant, uint64) { return 1, round }, func(data []byte) {
			proposed, copies = append(proposed, data), append(copies, bytes.Clone(data))
		})
	}
	if !reflect.DeepEqual(proposed, copies) {
		t.Errorf("the batches changed from %q to %q", copies, proposed)
	}
}

// FuzzRestore replaces the state of a valid log, and adds a record. The tables must stay consistent.
func FuzzRestore(f *testing.F) {
	whole := readSample(f)
	for _, record := range whole.Log {
		f.Add(whole.Snapshot[1], record)
	}
	f.Fuzz(func(t *testing.T, state, record []byte) {
		c, l := journal.Contents{Snapshot: slices.Clone(whole.Snapshot), Log: append(slices.Clone(whole.Log), record)}, newLog()
		c.Snapshot[1] = state
		if l.Restore(c) == nil && l.State().Index > l.Last() {
			t.Errorf("entry %d is applied, and the last one is %d", l.State().Index, l.Last())
		}
		if err := l.Shards.Check(); err != nil {
			t.Error(err)
		}
	})
}

func TestStateOfAClusterThatBeganEmptyStaysReadable(t *testing.T) {
	t.Parallel()
	var s State
	sample := append([]byte{kindState}, `{"index":1,"term":1,"generation":7,"began_empty":true}`...)
	if err := s.read(sample); err != nil || !s.BeganEmpty {
		t.Errorf("got %+v, %v", s, err)
	}
}
