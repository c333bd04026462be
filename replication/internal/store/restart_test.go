package store_test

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

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

func TestDamagedStateFileIsSetAside(t *testing.T) {
	t.Parallel()
	storage := hosttest.SavedStorage(t)
	whole := []byte(storage.Get("state"))
	damaged := [][]byte{{}, []byte("{}"), []byte("caddylock state 2\n"), bytes.Repeat([]byte{0xff}, 100)}
	for i := 0; i < len(whole); i += effort.Of(7, 1) { // The decoder's own test flips every bit.
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		damaged = append(damaged, whole[:i], flipped)
	}
	for _, file := range damaged {
		startsEmpty(t, storage, file)
	}
}

// startsEmpty checks that a node sets a damaged state file aside and serves without it.
func startsEmpty(t *testing.T, storage *memstorage.Storage, file []byte) {
	t.Helper()
	h := hosttest.NewHost(t)
	h.Storage = storage.Copy()
	h.Storage.Put("state", string(file))
	h.Start()
	defer h.Kill()
	switch {
	case !h.Node.Serving() || !h.IsEmpty():
		t.Errorf("file %q: want an empty node that serves", file)
	case !h.Warned("state-unreadable"):
		t.Errorf("file %q: got warnings %q, want one about the file", file, h.Warnings())
	case h.Storage.Has("state") || h.Storage.Get("state.unreadable") != string(file):
		t.Errorf("file %q was not set aside", file)
	}
}

func TestStateFileOfLaterReleaseIsSetAside(t *testing.T) {
	t.Parallel()
	startsEmpty(t, new(memstorage.Storage), []byte("caddylock state 3\nof another form"))
	if _, err := store.Decode([]byte("caddylock state 12\n")); !errors.Is(err, store.ErrLaterState) {
		t.Errorf("got %v, want the error for a later format", err)
	}
}

func TestNodeStartsIfDamagedStateCannotBeSetAside(t *testing.T) {
	t.Parallel()
	for _, at := range []memstorage.Operation{{Op: "store", Key: "state.unreadable"}, {Op: "delete", Key: "state"}} {
		h := hosttest.NewHost(t)
		h.Storage.Put("state", "damaged")
		h.Storage.BreakAt(at.Op, at.Key, memstorage.Fails)
		h.Start()
		if got := h.Storage.Get("state"); got != "damaged" {
			t.Errorf("after a failed %v: got file %q, want it unchanged", at, got)
		}
		h.Connect().Acquire("30", "k")
	}
}

// After a rollback on a full disk, the file may be the only copy of a later release's locks.
func TestUnreadableStateFileStaysUntilItsCopyAndTheManifestAreWritten(t *testing.T) {
	t.Parallel()
	invalid := encodeAsIs(&store.State{Generation: 946684801, Held: []lockcore.Held{{Key: []byte("no token"), Owner: new(lockcore.Owner)}}})
	for kind, file := range map[string]string{"a later release": "caddylock state 3\n", "an invalid record": string(invalid)} {
		for failure, fail := range map[string]func(*journalHost){
			"nothing":      func(*journalHost) {},
			"the copy":     func(h *journalHost) { h.Storage.BreakAt("store", "state.unreadable", memstorage.Fails) },
			"the manifest": func(h *journalHost) { h.disk.Fill(true) },
		} {
			hosttest.BubbleRun(t, kind+"/"+failure+" fails", func(t *testing.T) {
				h := newJournalHost(t, replication.JournalOn)
				h.Storage.Put("state", file)
				fail(h)
				if stays := h.start().Storage.Has("state"); stays != (failure != "nothing") {
					t.Errorf("after the start, the file exists: %t", stays)
				}
				if failure == "the manifest" {
					return
				}

				h.acceptLoss()
				time.Sleep(2 * store.RetryInterval)
				if h.Storage.Get("state") != file && h.Storage.Get("state.unreadable") != file {
					t.Error("the only copy is lost")
				}
			})
		}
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
		h := hosttest.NewHost(t)
		h.Storage.Put("generation", "946684801")
		h.Storage.Put("state", string(encodeAsIs(s)))
		h.Start()
		if !h.Node.Serving() || !h.IsEmpty() {
			t.Errorf("%s: want an empty node that serves", name)
		}
		if !h.Warned("state-not-restored") {
			t.Errorf("%s: got warnings %q, want one about the saved locks", name, h.Warnings())
		}
		h.Check()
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
	storage := hosttest.SavedStorage(t)
	written, err := strconv.ParseUint(storage.Get("generation"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	later := fmt.Sprint(written + 1)
	for _, last := range []string{later, "1", "", "99999999999999999999", "0x7", fmt.Sprint(written, "0")} {
		h := hosttest.NewHost(t)
		h.Storage = storage.Copy()
		h.Storage.Put("generation", last)
		h.Start()
		if lost := h.Node.Status().Doubt != nil; h.IsEmpty() != lost || lost != (last == later) {
			t.Errorf("stored generation %q: got empty = %t and in doubt = %t", last, h.IsEmpty(), lost)
		}
	}
}

// The generation must reach the new storage before the state file does.
func TestStorageChangeRightBeforeStopLosesNothing(t *testing.T) {
	t.Parallel()
	for range effort.Of(10, 50) {
		h := hosttest.StartedHost(t)
		c := h.Connect()
		c.Acquire("30", "k")
		c.HangUp()
		h.Storage = new(memstorage.Storage)
		h.Reload()
		h.MustStop()
		h.Start()
		h.ExpectHeld(1)
	}
}

func TestPrefixSeparatesNodesInStorage(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	settings := h.Settings()
	settings.Prefix = "a/"
	if err := h.Node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	h.Connect().Acquire("30", "k")
	h.MustStop()
	if !h.Storage.Has("a/state") || !h.Storage.Has("a/generation") {
		t.Error("the files are not under the node's prefix")
	}
	h.Start()
	if !h.IsEmpty() {
		t.Error("the state of another node was restored")
	}
}

func TestHundredThousandLocksSurviveRestart(t *testing.T) {
	effort.SkipUnlessFull(t, "takes a hundred thousand locks")
	t.Parallel()
	const locks = 100_000
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAsync()
		var lines strings.Builder
		for i := range locks {
			fmt.Fprintf(&lines, "A 600 0 key/%d\n", i)
		}
		c.Write(lines.String())
		synctest.Wait()
		h.MustStop()
		time.Sleep(time.Minute)
		h.Start()
		if held, _ := h.Count(); held != locks || h.Node.Parts().Ledger.Keys.Used() != locks {
			t.Errorf("%d locks are held, %d counted, want %d", held, h.Node.Parts().Ledger.Keys.Used(), locks)
		}
		h.Check()
	})
}

// A reload stores the generation again, because the storage may have changed. A node that is
// neither active nor a standby yet must keep the value that it loaded.
func TestReloadNeverLowersStoredGeneration(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		stored := func(h *hosttest.Host) uint64 {
			generation, err := strconv.ParseUint(h.Storage.Get("generation"), 10, 64)
			if err != nil {
				t.Error(err)
			}
			return generation
		}
		standby := hosttest.PatientHost(t)
		hosttest.StartStandby(t, standby, hosttest.NoLinks{})
		poll.Until(t, "the generation is stored", func() bool { return standby.Storage.Has("generation") })
		standby.Node.Parts().Store.RequestBound()
		synctest.Wait()
		if got := stored(standby); got != hosttest.LeaderGeneration {
			t.Errorf("a standby of generation %d stored %d", uint64(hosttest.LeaderGeneration), got)
		}

		starting := hosttest.PatientHost(t)
		starting.Storage = hosttest.SavedStorage(t)
		before := stored(starting)
		world := hosttest.RealWorld()
		world.NewTransport = func(peer.Handler) engine.Transport { return hosttest.NoLinks{} }
		starting.ReplaceNode(world)
		settings := starting.Settings()
		settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
		if err := starting.Node.Start(context.Background(), settings); err != nil {
			t.Fatal(err)
		}
		starting.Node.Parts().Store.RequestBound()
		synctest.Wait()
		if got := stored(starting); got != before {
			t.Errorf("a starting node stored generation %d, want %d", got, before)
		}
	})
}

func TestShutdownReportsFailureToStoreGeneration(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		h.Connect().Acquire("600", "k")
		h.Storage.BreakAt("store", "generation", memstorage.Fails)
		h.Node.Parts().Store.RequestBound()
		synctest.Wait()
		if h.Stop() == nil {
			t.Error("Shutdown returned nil, although the lock cannot be restored")
		}
	})
}
