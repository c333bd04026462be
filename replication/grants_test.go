package replication

import (
	"encoding/binary"
	"fmt"
	"iter"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// wakeHook is a link that calls a function on its first Wake.
type wakeHook struct {
	stubLink
	once   sync.Once
	onWake func()
}

func (a *wakeHook) Wake() { a.once.Do(a.onWake) }

// framesOf yields the length-prefixed frames in queued.
func framesOf(queued []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := queued; len(rest) > 0; {
			size := 4 + binary.BigEndian.Uint32(rest)
			if !yield(rest[4:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

// countGrants returns the number of locks in frames.
func countGrants(t *testing.T, frames []byte) (held int) {
	t.Helper()
	var owners oplog.Owners
	for frame := range framesOf(frames) {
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
	n := NewNode()
	hold := func(key []byte) {
		held := lockcore.Held{Key: key, Token: 1, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		if err := n.shardOf(key).table.RestoreHeld(0, &held); err != nil {
			t.Error(err)
		}
	}
	const locks = 50_000
	var last []byte
	for i := range locks {
		key := fmt.Appendf(nil, "a/key/of/some/length/%d", i)
		if last == nil && shardIndex(key) == numShards-1 {
			last = key // granted below
			continue
		}
		hold(key)
	}
	// This lock is included only if the first frame is sent before the last shard is read.
	l := &link{wire: &wakeHook{onWake: func() { hold(last) }}}
	n.sendGrants(l)
	if held := countGrants(t, l.queued); held != locks {
		t.Errorf("got %d locks, want %d", held, locks)
	}
}
