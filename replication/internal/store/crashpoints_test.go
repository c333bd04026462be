package store_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
)

// crashPoints returns an image from before each write of act, to the disk or the storage, and one from its end.
// It includes the writes that act leaves to the background.
func (h *journalHost) crashPoints(act func()) (images []image) {
	var mu sync.Mutex
	take := func() {
		mu.Lock()
		defer mu.Unlock()
		images = append(images, h.image())
	}
	h.Storage.BeforeWrite = take
	h.disk.Before(func(op, name string) {
		changesFiles := op != "read" && op != "stat" && !isScratch(name)
		if changesFiles || op == "rename" {
			take()
		}
	})

	act()
	synctest.Wait()
	h.disk.Before(nil)
	h.Storage.BeforeWrite = nil
	return append(images, h.image())
}

// isScratch reports whether a start ignores the file.
func isScratch(name string) bool {
	return name == "probe" || name == "reserve" || strings.HasSuffix(name, ".new")
}

// crashPointsOfAStart returns one image for each content of the files. It is from before their sync.
func (i image) crashPointsOfAStart(t *testing.T) []image {
	h := i.host(t)
	defer h.Kill()
	return slices.CompactFunc(h.crashPoints(func() { h.start() }), image.looksLike)
}

// looksLike compares the files from which a start draws its verdict.
func (i image) looksLike(other image) bool {
	read := func(disk *memdisk.Dir) map[string][]byte {
		files := disk.Files()
		maps.DeleteFunc(files, func(name string, _ []byte) bool { return isScratch(name) })
		return files
	}
	return maps.Equal(i.storage.Files(), other.storage.Files()) && maps.EqualFunc(read(i.disk), read(other.disk), bytes.Equal)
}

// leaseOf has the keys of the test below. The journal syncs only the long lease.
var leaseOf = map[string]time.Duration{"long": 10 * time.Minute, "short": 30 * time.Second, "new": 20 * time.Second}

func (h *journalHost) tryToAcquire(key string) {
	c := h.Connect()
	defer c.HangUp()
	c.Call(fmt.Sprint("A ", leaseOf[key].Seconds(), " try ", key))
}

// guardedKeys returns the keys that the node holds, or whose leases its wait outlasts.
func (h *journalHost) guardedKeys() (keys []string) {
	doubt, locks := h.Node.Status().Doubt, locksOf(h.Node)
	for key, lease := range leaseOf {
		if _, isHeld := locks[key]; isHeld || (doubt.Waits() && doubt.Wait >= lease) {
			keys = append(keys, key)
		}
	}
	return keys
}

// expectGuarded starts a node on each image, after a kill and after a power cut.
func (h *journalHost) expectGuarded(step string, images []image, keys []string) {
	h.TB.Helper()
	for _, cut := range []bool{false, true} {
		var last image
		for n, point := range images {
			reboots := h.reboots
			if cut {
				point, reboots = point.withoutPower(), reboots+1
			}
			if n > 0 && point.looksLike(last) {
				continue
			}
			last = point

			next := point.host(h.TB)
			next.reboots = reboots
			guarded := next.start().guardedKeys()
			next.Kill()
			for _, key := range keys {
				if !slices.Contains(guarded, key) {
					h.TB.Fatalf("write %d of %s, power cut %t: the next start would grant %q", n, step, cut, key)
				}
			}
		}
	}
}

// endings are the ways in which the last process can have ended.
var endings = map[string]func(*journalHost){
	"a kill": func(*journalHost) {},
	"a kill on a full disk": func(h *journalHost) {
		if h.Options.Journal != replication.JournalOff {
			h.fillDisk()
		}
	},
	"a planned stop": func(h *journalHost) { h.MustStop() },
	"a power cut": func(h *journalHost) {
		h.disk.LosePower(func() bool { return false })
		h.reboots++
	},
}

// faults are what can have happened to its files since.
var faults = map[string]func(*journalHost){
	"intact files":       func(*journalHost) {},
	"no manifest":        func(h *journalHost) { remove(h.disk, "manifest") },
	"a damaged manifest": func(h *journalHost) { h.disk.Put("manifest", []byte("x")) },
	"no snapshot":        func(h *journalHost) { remove(h.disk, "snapshot") },
	"a damaged snapshot": func(h *journalHost) { h.disk.Put("snapshot", []byte("x")) },
	"an empty segment":   func(h *journalHost) { h.disk.Put("segment-0", nil) },
	"no directory":       func(h *journalHost) { h.disk = new(memdisk.Dir) },
	"no storage":         func(h *journalHost) { h.Storage = new(memstorage.Storage) },
	"no files":           func(h *journalHost) { h.disk, h.Storage = new(memdisk.Dir), new(memstorage.Storage) },
	"a damaged state file": func(h *journalHost) {
		h.Storage.Put("state", "damaged")
	},
	"a damaged state file and no manifest": func(h *journalHost) {
		h.Storage.Put("state", "damaged")
		remove(h.disk, "manifest")
	},
	"only a damaged state file": func(h *journalHost) {
		h.disk = new(memdisk.Dir)
		h.Storage.SetFiles(map[string]string{"state": "damaged"})
	},
}

// startState describes what a start finds.
type startState struct {
	// journal is the mode of the last process.
	journal       replication.JournalMode
	ending, fault string
	// isFull reports whether the disk and the storage are full from this start on.
	isFull bool
}

func TestNoWriteOfAStartOrAStopWeakensTheNextVerdict(t *testing.T) {
	t.Parallel()
	for _, state := range []startState{
		{replication.JournalOn, "a kill", "no manifest", false},
		{replication.JournalOn, "a kill", "no files", true},
		{replication.JournalOn, "a planned stop", "only a damaged state file", false},
		{replication.JournalFsync, "a kill", "an empty segment", false},
	} {
		state.check(t)
	}
}

func TestNoWriteWeakensTheNextVerdictInAnyState(t *testing.T) {
	effort.SkipUnlessFull(t, "starts thousands of nodes")
	t.Parallel()
	for _, mode := range journalModes {
		for ending := range endings {
			for fault := range faults {
				for _, isFull := range effort.Of([]bool{false}, []bool{false, true}) {
					startState{mode, ending, fault, isFull}.check(t)
				}
			}
		}
	}
}

// check takes a node through a start, a stop, another start, a recovery and a last stop.
func (s startState) check(t *testing.T) {
	hosttest.BubbleRun(t, fmt.Sprintf("journal %s, %s, %s, full %t", s.journal, s.ending, s.fault, s.isFull), func(t *testing.T) {
		last := newJournalHost(t, s.journal).start()
		last.tryToAcquire("long")
		last.tryToAcquire("short")
		endings[s.ending](last)
		h := last.image().host(t)
		h.reboots = last.reboots
		faults[s.fault](h)
		if s.isFull {
			h.fillDiskBeforeTheStart()
		}

		start := func() {
			images := h.crashPoints(func() { h.start() })
			h.expectGuarded("the start", images, h.guardedKeys())
		}
		stop := func() {
			h.tryToAcquire("new")
			keys := h.guardedKeys()
			h.expectGuarded("the stop", h.crashPoints(func() { _ = h.Stop() }), keys) // It may fail on a full disk.
		}

		start()
		waits := h.Node.Status().Doubt.Waits()
		stop()
		if waits {
			h.start()
			images := h.crashPoints(func() { _, _ = h.Node.Recover(replication.RecoveryRequest{}) })
			h.expectGuarded("the recovery", images, h.guardedKeys())
			stop()
		}
	})
}
