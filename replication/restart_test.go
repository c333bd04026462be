package replication

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/nodetest"
)

// savedStorage returns the storage of a node that stopped with one lock and one waiter.
func savedStorage(t *testing.T) *fakeStorage {
	t.Helper()
	h := startedHost(t)
	holder, waiter := h.connect(), h.connect()
	holder.Acquire("600", "k")
	waiter.Call("H anna............ 1")
	waiter.Send("A#1 30 0 k")
	h.awaitWaiters(1)
	h.mustStop()
	return h.storage
}

func TestDamagedStateFileIsSetAside(t *testing.T) {
	t.Parallel()
	storage := savedStorage(t)
	whole := []byte(storage.get("state"))
	damaged := [][]byte{{}, []byte("{}"), []byte("caddylock state 2\n"), bytes.Repeat([]byte{0xff}, 100)}
	for length := range whole {
		damaged = append(damaged, whole[:length])
	}
	for i := range whole { // The decoder's own test flips every bit.
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		damaged = append(damaged, flipped)
	}
	for _, file := range damaged {
		startsEmpty(t, storage, file)
	}
}

// startsEmpty checks that a node sets a damaged state file aside and serves without it.
func startsEmpty(t *testing.T, storage *fakeStorage, file []byte) {
	t.Helper()
	h := newHost(t)
	h.storage = storage.copy()
	h.storage.put("state", string(file))
	h.start()
	defer h.kill()
	switch {
	case !h.node.Serving() || !h.isEmpty():
		t.Errorf("file %q: want an empty node that serves", file)
	case !h.warned("state-unreadable"):
		t.Errorf("file %q: got warnings %q, want one about the file", file, h.warnings())
	case h.storage.has("state") || h.storage.get("state.unreadable") != string(file):
		t.Errorf("file %q was not set aside", file)
	}
}

func TestStateFileOfLaterReleaseIsSetAside(t *testing.T) {
	t.Parallel()
	startsEmpty(t, newFakeStorage(), []byte("caddylock state 3\nof another form"))
	if _, err := store.Decode([]byte("caddylock state 12\n")); !errors.Is(err, store.ErrLaterState) {
		t.Errorf("got %v, want the error for a later format", err)
	}
}

func TestNodeStartsIfDamagedStateCannotBeSetAside(t *testing.T) {
	t.Parallel()
	for _, at := range []operation{{"store", "state.unreadable"}, {"delete", "state"}} {
		h := newHost(t)
		h.storage.put("state", "damaged")
		h.storage.breakAt(at.op, at.key, fails)
		h.start()
		if got := h.storage.get("state"); got != "damaged" {
			t.Errorf("after a failed %v: got file %q, want it unchanged", at, got)
		}
		h.connect().Acquire("30", "k")
	}
}

// A partly restored table is worse than an empty one.
func TestStateWithInvalidRecordIsNotRestored(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*store.State){
		"a key is held twice":      func(s *store.State) { s.Held = append(s.Held, s.Held[0]) },
		"a waiter is queued twice": func(s *store.State) { s.Waiting = append(s.Waiting, s.Waiting[0]) },
		"a token is zero":          func(s *store.State) { s.Held[1].Token = 0 },
		"a lease is zero":          func(s *store.State) { s.Held[1].Lease = 0 },
		"a waiter has no name":     func(s *store.State) { s.Waiting[1].Owner = &lockcore.Owner{}; s.Waiting[1].Tag = 0 },
		"a waiter has no lease":    func(s *store.State) { s.Waiting[1].Lease = 0 },
	} {
		anna := &lockcore.Owner{Client: "anna............"}
		s := &store.State{Generation: 946684801, Written: time.Now()}
		for i, key := range []string{"x", "y"} {
			s.Held = append(s.Held, lockcore.Held{Key: []byte(key), Owner: anna, Token: uint64(i + 1), Lease: time.Minute, Left: time.Minute})
			s.Waiting = append(s.Waiting, lockcore.Waiting{Key: []byte(key), Owner: anna, Tag: 1, Lease: time.Minute, Left: time.Minute})
		}
		spoil(s)
		h := newHost(t)
		h.storage.put("generation", "946684801")
		h.storage.put("state", string(encodeAsIs(s)))
		h.start()
		if !h.node.Serving() || !h.isEmpty() {
			t.Errorf("%s: want an empty node that serves", name)
		}
		if !h.warned("state-not-restored") {
			t.Errorf("%s: got warnings %q, want one about the saved locks", name, h.warnings())
		}
		h.check()
	}
}

// encodeAsIs writes a state file that includes waiters which store.Encoder would omit.
func encodeAsIs(s *store.State) []byte {
	file := binary.AppendUvarint([]byte("caddylock state 1\n"), s.Generation)
	file = binary.AppendUvarint(file, uint64(s.Written.UnixMilli()))
	for i := range s.Held {
		file = oplog.AppendHeld(file, &s.Held[i])
	}
	for i := range s.Waiting {
		file = oplog.AppendWaiting(file, &s.Waiting[i])
	}
	file = append(file, 0)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

func TestOnlyALaterGenerationOutdatesTheStateFile(t *testing.T) {
	t.Parallel()
	storage := savedStorage(t)
	written, err := strconv.ParseUint(storage.get("generation"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	later := fmt.Sprint(written + 1)
	for _, last := range []string{later, "1", "", "99999999999999999999", "0x7", fmt.Sprint(written, "0")} {
		h := newHost(t)
		h.storage = storage.copy()
		h.storage.put("generation", last)
		h.start()
		if lost := h.node.Status().Doubt != nil; h.isEmpty() != lost || lost != (last == later) {
			t.Errorf("stored generation %q: got empty = %t and in doubt = %t", last, h.isEmpty(), lost)
		}
	}
}

// The generation must reach the new storage before the state file does.
func TestStorageChangeRightBeforeStopLosesNothing(t *testing.T) {
	t.Parallel()
	for range 50 {
		h := startedHost(t)
		c := h.connect()
		c.Acquire("30", "k")
		c.HangUp()
		h.storage = newFakeStorage()
		h.reload()
		h.mustStop()
		h.start()
		h.expectHeld(1)
	}
}

func TestPrefixSeparatesNodesInStorage(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	settings := h.settings()
	settings.Prefix = "a/"
	if err := h.node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	h.connect().Acquire("30", "k")
	h.mustStop()
	if !h.storage.has("a/state") || !h.storage.has("a/generation") {
		t.Error("the files are not under the node's prefix")
	}
	h.start()
	if !h.isEmpty() {
		t.Error("the state of another node was restored")
	}
}

func TestHundredThousandLocksSurviveRestart(t *testing.T) {
	t.Parallel()
	const locks = 100_000
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.connectAsync()
		var lines strings.Builder
		for i := range locks {
			fmt.Fprintf(&lines, "A 600 0 key/%d\n", i)
		}
		c.write(lines.String())
		synctest.Wait()
		h.mustStop()
		time.Sleep(time.Minute)
		h.start()
		if held, _ := h.count(); held != locks || h.node.ledger.Keys.Used() != locks {
			t.Errorf("%d locks are held, %d counted, want %d", held, h.node.ledger.Keys.Used(), locks)
		}
		h.check()
	})
}

// A reload stores the generation again, because the storage may have changed. A node that is
// neither active nor a standby yet must keep the value that it loaded.
func TestReloadNeverLowersStoredGeneration(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		stored := func(h *host) uint64 {
			generation, err := strconv.ParseUint(h.storage.get("generation"), 10, 64)
			if err != nil {
				t.Error(err)
			}
			return generation
		}
		standby := patientHost(t)
		startStandby(t, standby, noLinks{})
		nodetest.Eventually(t, "the generation is stored", func() bool { return standby.storage.has("generation") })
		standby.node.store.RequestBound()
		synctest.Wait()
		if got := stored(standby); got != leaderGeneration {
			t.Errorf("a standby of generation %d stored %d", uint64(leaderGeneration), got)
		}

		starting := patientHost(t)
		starting.storage = savedStorage(t)
		before := stored(starting)
		world := realWorld()
		world.NewTransport = func(priority.LinkEvents) priority.Transport { return noLinks{} }
		starting.replaceNode(world)
		settings := starting.settings()
		settings.Cluster = clusterOf(peerAddr, selfAddr)
		if err := starting.node.Start(context.Background(), settings); err != nil {
			t.Fatal(err)
		}
		starting.node.store.RequestBound()
		synctest.Wait()
		if got := stored(starting); got != before {
			t.Errorf("a starting node stored generation %d, want %d", got, before)
		}
	})
}

func TestShutdownReportsFailureToStoreGeneration(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		h.connect().Acquire("600", "k")
		h.storage.breakAt("store", "generation", fails)
		h.node.store.RequestBound()
		synctest.Wait()
		if h.stop() == nil {
			t.Error("Shutdown returned nil, although the lock cannot be restored")
		}
	})
}
