package reconcile

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

func newReconciler() *Reconciler {
	e, ledger := env.New(env.Real()), new(quota.Ledger)
	ledger.Configure(e.Options())
	return New(e, shards.New(e, service.NewState(), ledger), audit.NewTrail(e), events.NewHub(e))
}

// queued returns the frames that were sent on a link.
func queued(l *logship.Link) []byte { return new(logship.Sender).Pull(l, nil, 0) }

// wakeHook is a link that calls a function on its first Wake.
type wakeHook struct {
	nodetest.Link
	once   sync.Once
	onWake func()
}

func (a *wakeHook) Wake() { a.once.Do(a.onWake) }

// countGrants returns the number of locks in frames.
func countGrants(t *testing.T, frames []byte) (held int) {
	t.Helper()
	var owners oplog.Owners
	for frame := range nodetest.Frames(frames) {
		if oplog.Kind(frame[0]) != oplog.Grants {
			t.Fatalf("got a frame of kind %q, want only grants", frame[0])
		}
		err := oplog.ReadRecords(frame[1:], &owners, func(*lockcore.Held) error { held++; return nil }, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	return held
}

// If nothing were sent until a million locks are collected, the peer would declare the node dead.
func TestGrantsAreSentWhileMoreAreCollected(t *testing.T) {
	t.Parallel()
	r := newReconciler()
	hold := func(key []byte) {
		held := lockcore.Held{Key: key, Token: 1, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		if err := r.shards.Of(key).Table.RestoreHeld(0, &held); err != nil {
			t.Error(err)
		}
	}
	const locks = 50_000
	var last []byte
	for i := range locks {
		key := fmt.Appendf(nil, "a/key/of/some/length/%d", i)
		if last == nil && r.shards.Of(key).Index() == shards.Count-1 {
			last = key // granted below
			continue
		}
		hold(key)
	}
	// This lock is included only if the first frame is sent before the last shard is read.
	l := &logship.Link{Conn: &wakeHook{onWake: func() { hold(last) }}}
	r.sendHolders(&Peer{Link: l}, r.Holders(0, [shards.Count]bool{}))
	if held := countGrants(t, queued(l)); held != locks {
		t.Errorf("got %d locks, want %d", held, locks)
	}
}

func TestHoldersOfOneKeyShareAFrameIfTheyFit(t *testing.T) {
	t.Parallel()
	key := make([]byte, 1000)
	for size, want := range map[int]int{2 * logship.ChunkSize: 1, maxGrantsFrame: 2} {
		r, l := newReconciler(), &logship.Link{Conn: new(nodetest.Link)}
		holders := size / len(key)
		for i := range holders {
			held := lockcore.Held{Key: key, Token: uint64(i + 1), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour, Limit: lockcore.Unlimited}
			if err := r.shards.Of(key).Table.RestoreHeld(0, &held); err != nil {
				t.Fatal(err)
			}
		}
		r.sendHolders(&Peer{Link: l}, r.Holders(0, [shards.Count]bool{}))
		sent := queued(l)
		if held, frames := countGrants(t, sent), len(slices.Collect(nodetest.Frames(sent))); held != holders || frames != want {
			t.Errorf("got %d holders in %d frames, want %d in %d", held, frames, holders, want)
		}
	}
}

// A query moves the clock of its shard. That must not make a lease look older than the takeover before it.
func TestLeaseAfterATakeoverIsSentAlthoughItsShardIsReadLate(t *testing.T) {
	t.Parallel()
	inherited := lockcore.Token(3, 0, 5)
	base := copies.Ancestor{Generation: 3, LogID: 1, Start: 1, Index: 9, Seen: copies.Seen{Token: inherited}}
	for name, c := range map[string]struct {
		token     uint64
		age, left time.Duration
		want      int
	}{
		"granted after":  {lockcore.Token(4, 1, 1), 0, time.Hour, 1},
		"renewed after":  {inherited, time.Hour, time.Hour, 1},
		"renewed before": {inherited, time.Hour, time.Hour - time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newReconciler()
			r.NoteTakeover(base)
			held := lockcore.Held{Key: []byte("k"), Token: c.token, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: c.left, Age: c.age}
			shard := r.shards.Of(held.Key)
			if err := shard.Table.RestoreHeld(r.env.Now(), &held); err != nil {
				t.Fatal(err)
			}
			tables := r.Tables(new(Peer), copies.Lineage{base, {Generation: 4, LogID: 2, Index: 1}}, [shards.Count]bool{})
			merge := tables.Into(copies.Lineage{base})

			time.Sleep(time.Minute)
			shard.With(r.env.Now(), func(*lockcore.Table, lockcore.Instant) {})
			if got := len(slices.Collect(merge.Grants)); got != c.want {
				t.Errorf("%s: got %d grants, want %d", name, got, c.want)
			}
		})
	}
}
