package store

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

var (
	anna = &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1", Identity: "backup"}
	bert = &lockcore.Owner{Client: "bert............", Addr: "192.0.2.2:2"}
)

func stampAt(seconds int64, index uint64) stamp {
	return stamp{lockcore.Instant(seconds * 1e9), time.Unix(946684800+seconds, 0), oplog.Position{Generation: 946684801, Index: index}}
}

func granted(key string, token uint64, owner *lockcore.Owner, tag uint64, limit lockcore.Limit) oplog.Entry {
	return oplog.Entry{
		Kind: oplog.Granted, Key: []byte(key), Token: token, Owner: owner, Tag: tag, Limit: limit, Lease: time.Minute, Remaining: time.Minute,
	}
}

func queued(key string, owner *lockcore.Owner, tag uint64, limit lockcore.Limit) oplog.Entry {
	return oplog.Entry{Kind: oplog.Queued, Key: []byte(key), Owner: owner, Tag: tag, Limit: limit, Lease: time.Minute, Remaining: time.Hour}
}

func batchOf(s stamp, entries ...oplog.Entry) []byte {
	batch := s.appendTo([]byte{kindBatch})
	for i := range entries {
		batch = oplog.AppendEntry(batch, &entries[i])
	}
	return batch
}

// sampleJournal has every kind of record and entry. Its snapshot reflects the first batch, as if the
// node had decided while it was written.
func sampleJournal(tb testing.TB) journal.Contents {
	first := batchOf(stampAt(10, 6),
		granted("one", 1, anna, 1, lockcore.Exclusive), queued("one", bert, 1, 2), queued("one", anna, 2, lockcore.Exclusive),
		granted("many", 2, anna, 3, 3), granted("gone", 3, bert, 2, lockcore.Exclusive), queued("gone", anna, 4, lockcore.Exclusive))
	set := newStore(nil).shards
	r := Replayer{Shards: set}
	must(tb, r.Apply(stampAt(9, 0).at, first[1+8*stampNumbers:]))
	c := journal.Contents{Snapshot: [][]byte{head{stampAt(8, 0), 100}.appendTo(nil), bounds{946684800, 946684801}.appendTo(nil)}}
	for i := range shards.Count {
		set.At(i).Replay(func(t *lockcore.Table) {
			c.Snapshot = append(c.Snapshot, appendShard(nil, ShardImage{i, stampAt(9, 0).at, 106}, t, withWaiters))
		})
	}
	c.Log = [][]byte{first, bounds{946684801, 946684802}.appendTo(nil), batchOf(stampAt(20, 11),
		granted("many", 4, bert, 3, lockcore.Unlimited), queued("many", bert, 4, lockcore.Exclusive),
		oplog.Entry{Kind: oplog.Kept, Key: []byte("one"), Token: 1, Lease: time.Hour, Remaining: time.Hour},
		oplog.Entry{Kind: oplog.Dequeued, Key: []byte("gone"), Owner: anna, Tag: 4},
		oplog.Entry{Kind: oplog.Released, Key: []byte("gone"), Token: 3})}
	return c
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func writeJournal(tb testing.TB, dir journal.Dir, c journal.Contents) {
	files := journal.NewFiles(dir)
	defer files.Close()
	files.Restart()
	snapshot := files.NewSnapshot()
	for _, payload := range c.Snapshot {
		snapshot.Add(append(journal.NewRecord(nil), payload...))
	}
	must(tb, errors.Join(snapshot.Finish(), snapshot.Commit()))
	for _, payload := range c.Log {
		must(tb, files.Append(append(journal.NewRecord(nil), payload...)))
	}
	must(tb, files.Trim(0))
}

// describe lists the holders by key, and then the waiters by key and in their order.
func describe(s *State) (lines []string) {
	slices.SortStableFunc(s.Held, func(a, b lockcore.Held) int { return bytes.Compare(a.Key, b.Key) })
	slices.SortStableFunc(s.Waiting, func(a, b lockcore.Waiting) int { return bytes.Compare(a.Key, b.Key) })
	for _, h := range s.Held {
		lines = append(lines, fmt.Sprintf("%.4s#%d holds %s with %d for %s, shared %t", h.Owner.Client, h.Tag, h.Key, h.Token, h.Left, h.Limit.Shared()))
	}
	for _, w := range s.Waiting {
		lines = append(lines, fmt.Sprintf("%.4s#%d awaits %s for %s, shared %t", w.Owner.Client, w.Tag, w.Key, w.Left, w.Limit.Shared()))
	}
	return lines
}

func expectSample(t *testing.T, c journal.Contents) {
	t.Helper()
	got, err := replay(newStore(nil).shards, new(c))
	must(t, err)
	if s := got.state; got.bounds != (bounds{946684801, 946684802}) || s.Generation != 946684801 || s.Index != 11 || s.Written.Unix() != 946684820 {
		t.Errorf("got the bounds %v, the position %d/%d and the time %v", got.bounds, s.Generation, s.Index, s.Written)
	}
	want := []string{
		"anna#3 holds many with 2 for 49s, shared true",
		"bert#3 holds many with 4 for 1m0s, shared true",
		"anna#1 holds one with 1 for 1h0m0s, shared false",
		"bert#4 awaits many for 1h0m0s, shared false",
		"bert#1 awaits one for 59m49s, shared true",
		"anna#2 awaits one for 59m49s, shared false",
	}
	if lines := describe(got.state); !slices.Equal(lines, want) {
		t.Errorf("got %q, want %q", lines, want)
	}
}

func TestReplaySkipsEntriesThatTheSnapshotReflects(t *testing.T) {
	t.Parallel()
	expectSample(t, sampleJournal(t))
}

// A release that changes the format must add a directory here and keep reading the earlier ones.
func TestJournalsOfEarlierReleasesStayReadable(t *testing.T) {
	t.Parallel()
	c, err := journal.Read(journal.OSDir("testdata/journal-1"))
	must(t, err)
	expectSample(t, c)
	if !reflect.DeepEqual(c, sampleJournal(t)) {
		t.Error("the records are now written differently")
	}
}

func TestJournalWithInvalidRecordIsSetAside(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*journal.Contents){
		"only a head":          func(c *journal.Contents) { c.Snapshot = c.Snapshot[:1] },
		"no head":              func(c *journal.Contents) { c.Snapshot = c.Snapshot[1:] },
		"a missing shard":      func(c *journal.Contents) { c.Snapshot = c.Snapshot[:len(c.Snapshot)-1] },
		"shards out of order":  func(c *journal.Contents) { slices.Reverse(c.Snapshot[2:]) },
		"an invalid lock":      func(c *journal.Contents) { c.Snapshot[2] = append(c.Snapshot[2], 0xff) },
		"an unknown kind":      func(c *journal.Contents) { c.Log[1][0] = 'X' },
		"a truncated entry":    func(c *journal.Contents) { c.Log[2] = c.Log[2][:len(c.Log[2])-1] },
		"a token of zero":      func(c *journal.Contents) { c.Log[2] = batchOf(stamp{}, granted("k", 0, anna, 1, 2)) },
		"an exhausting bound":  func(c *journal.Contents) { c.Log[1] = bounds{1, oplog.MaxGeneration + 1}.appendTo(nil) },
		"a generation too big": func(c *journal.Contents) { c.Log[2] = batchOf(stamp{position: oplog.Position{Generation: 1 << 40}}) },
	} {
		c, dir, s := sampleJournal(t), new(memdisk.Dir), newStore(nil)
		spoil(&c)
		writeJournal(t, dir, c)
		found, err := s.Open(t.Context(), dir, journal.Budget{})
		must(t, err)
		saved := s.Load(found, nil).Saved
		if _, aside := dir.Files()["snapshot.unreadable"]; !aside || saved != nil || s.shards.Items() != 0 || s.Doubts.Current() == nil {
			t.Errorf("%s: want the snapshot set aside, a doubt, and no locks", name)
		}
	}
}

// The bound is ahead of the generations in use. Taken for one, it would show a gap that no peer can fill.
func TestLoadedGenerationIsTheJournalsAndNotTheBound(t *testing.T) {
	t.Parallel()
	dir, s := new(memdisk.Dir), newStore(nil)
	writeJournal(t, dir, sampleJournal(t))
	found, err := s.Open(t.Context(), dir, journal.Budget{})
	must(t, err)
	memory := s.Load(found, nil)
	if want := memory.Position().Generation; memory.Generation != want || memory.Floor == want {
		t.Errorf("got generation %d and the bound %d, want %d and a greater bound", memory.Generation, memory.Floor, want)
	}
}

// FuzzReplay replaces the head, a shard and a batch of a valid journal. If the result replays, it must
// be restored completely or not at all.
func FuzzReplay(f *testing.F) {
	whole := sampleJournal(f)
	shard := 2 + newStore(nil).shards.Of([]byte("one")).Index()
	for _, record := range whole.Log {
		f.Add(whole.Snapshot[0], whole.Snapshot[shard], record)
	}
	f.Fuzz(func(t *testing.T, head, image, record []byte) {
		c := journal.Contents{Snapshot: slices.Clone(whole.Snapshot), Log: append(slices.Clone(whole.Log), record)}
		c.Snapshot[0], c.Snapshot[shard] = head, image
		set := newStore(nil).shards
		if got, err := replay(set, &c); err == nil {
			mustRestore(t, encode(got.state))
		}
		set.Clear()
		if err := set.Check(); err != nil || set.Items() != 0 {
			t.Errorf("with empty tables: got %d items, %v", set.Items(), err)
		}
	})
}
