package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// savedStorage returns the storage of a node that stopped with one lock and one waiter.
func savedStorage(t *testing.T) *fakeStorage {
	t.Helper()
	h := startedHost(t)
	holder, waiter := h.connect(), h.connect()
	holder.acquire("600", "k")
	waiter.call("H anna............ 1")
	waiter.send("A#1 30 0 k")
	eventually(t, "the acquire waits", func() bool { _, waiting := h.count(); return waiting == 1 })
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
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
		damaged = append(damaged, flipped(whole, 8*i+i%8))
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
	case !h.warned("an unreadable state file is set aside; the locks held before are not taken up"):
		t.Errorf("file %q: got warnings %q, want one about the file", file, h.warnings())
	case h.storage.has("state") || h.storage.get("state.unreadable") != string(file):
		t.Errorf("file %q was not set aside", file)
	}
}

func TestStateFileOfLaterReleaseIsSetAside(t *testing.T) {
	t.Parallel()
	startsEmpty(t, newFakeStorage(), []byte("caddylock state 2\nof another form"))
	if _, err := decodeState([]byte("caddylock state 12\n")); !errors.Is(err, errLaterState) {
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
		h.connect().acquire("30", "k")
	}
}

// A partly restored table is worse than an empty one.
func TestStateWithInvalidRecordIsNotRestored(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*state){
		"a key is held twice":  func(s *state) { s.held = append(s.held, s.held[0]) },
		"an acquire is twice":  func(s *state) { s.waiting = append(s.waiting, s.waiting[0]) },
		"a token is zero":      func(s *state) { s.held[1].Token = 0 },
		"a lease is zero":      func(s *state) { s.held[1].Lease = 0 },
		"a waiter has no name": func(s *state) { s.waiting[1].Owner = &lockcore.Owner{}; s.waiting[1].Tag = 0 },
		"a waiter has no time": func(s *state) { s.waiting[1].Lease = 0 },
	} {
		s := sample()
		spoil(s)
		h := newHost(t)
		h.storage.put("generation", "946684801")
		h.storage.put("state", string(encodeAsIs(s)))
		h.start()
		if !h.node.Serving() || !h.isEmpty() {
			t.Errorf("%s: want an empty node that serves", name)
		}
		if !h.warned("the locks held before are not taken up") {
			t.Errorf("%s: got warnings %q, want one about the saved locks", name, h.warnings())
		}
		h.check()
	}
}

// encodeAsIs is like encode, but keeps waiters that no node would save.
func encodeAsIs(s *state) []byte {
	w := newStateWriter(s.generation, s.written)
	for i := range s.held {
		w.heldLock(&s.held[i])
	}
	for i := range s.waiting {
		a := &s.waiting[i]
		w.buf = append(w.buf, recordWaiting)
		w.acquire(a.Key, a.Owner, a.Tag)
		w.duration(a.Lease)
		w.duration(a.Left)
		w.duration(a.Age)
	}
	return w.finish()
}

func TestStateOfOtherGenerationIsNotRestored(t *testing.T) {
	t.Parallel()
	storage := savedStorage(t)
	written, err := strconv.ParseUint(storage.get("generation"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	for _, last := range []string{fmt.Sprint(written + 1), "1", "", "99999999999999999999", "0x7", fmt.Sprint(written, "0")} {
		h := newHost(t)
		h.storage = storage.copy()
		h.storage.put("generation", last)
		h.start()
		if !h.isEmpty() {
			t.Errorf("stored generation %q: the state was restored", last)
		}
	}
}

// The generation must reach the new storage before the state file does.
func TestStorageChangeRightBeforeStopLosesNothing(t *testing.T) {
	t.Parallel()
	for range 50 {
		h := startedHost(t)
		p := h.connect()
		p.acquire("30", "k")
		p.hangUp()
		h.storage = newFakeStorage()
		h.node.Reconfigure(h.env())
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		h.start()
		if held, _ := h.count(); held != 1 {
			t.Fatalf("%d locks are held after the restart, want 1", held)
		}
	}
}

func TestPrefixSeparatesNodesInStorage(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	env := h.env()
	env.Prefix = "a/"
	if err := h.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	h.connect().acquire("30", "k")
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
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
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		h.start()
		if held, _ := h.count(); held != locks || h.node.quota.used.Load() != locks {
			t.Errorf("%d locks are held, %d counted, want %d", held, h.node.quota.used.Load(), locks)
		}
		h.check()
	})
}

// A reload stores the generation again, because the storage may have changed. A node that is
// neither active nor a standby yet must keep the value that it loaded.
func TestReloadNeverLowersStoredGeneration(t *testing.T) {
	t.Parallel()
	stored := func(h *host) uint64 {
		generation, err := strconv.ParseUint(h.storage.get("generation"), 10, 64)
		if err != nil {
			t.Error(err)
		}
		return generation
	}
	follows := patientHost(t)
	startStandby(t, follows, noLinks{})
	eventually(t, "the generation is stored", func() bool { return follows.storage.has("generation") })
	follows.node.storeNextBound()
	if got := stored(follows); got != leaderGeneration {
		t.Errorf("a standby of generation %d stored %d", uint64(leaderGeneration), got)
	}

	listens := patientHost(t)
	listens.storage = savedStorage(t)
	before := stored(listens)
	world := realWorld()
	world.Links = func(LinkEvents) Transport { return noLinks{} }
	listens.replaceNode(world)
	env := listens.env()
	env.Cluster = clusterOf(peerAddr, selfAddr)
	if err := listens.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	listens.node.storeNextBound()
	if got := stored(listens); got != before {
		t.Errorf("a starting node stored generation %d, want %d", got, before)
	}
}

func TestShutdownReportsFailureToStoreGeneration(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	h.connect().acquire("600", "k")
	h.storage.breakAt("store", "generation", fails)
	h.node.storeNextBound()
	if h.stop() == nil {
		t.Error("Shutdown returned nil, although the lock cannot be restored")
	}
}
