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

// alarm is a link that notes when it is woken first.
type alarm struct {
	stubLink
	once sync.Once
	ring func()
}

func (a *alarm) Wake() { a.once.Do(a.ring) }

// framesOf yields the frames that are queued.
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

// countGrants reads what is queued.
func countGrants(t *testing.T, frames []byte) (held int) {
	t.Helper()
	var owners oplog.Owners
	for frame := range framesOf(frames) {
		if oplog.Kind(frame[0]) != oplog.Grants {
			t.Fatalf("a frame of kind %q among the grants", frame[0])
		}
		err := oplog.ReadRecords(frame[1:], &owners, func(*lockcore.Held) error { held++; return nil }, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	return held
}

// A peer that hears nothing until a million locks are collected takes the node for dead.
func TestGrantsLeaveWhileMoreAreCollected(t *testing.T) {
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
			last = key // for later
			continue
		}
		hold(key)
	}
	// Who is woken before the last shard was looked at finds time to add to it.
	l := &link{wire: &alarm{ring: func() { hold(last) }}}
	n.sendGrants(l)
	if held := countGrants(t, l.queued); held != locks {
		t.Errorf("%d locks are sent, want %d, the last of them granted since the first left", held, locks)
	}
}
