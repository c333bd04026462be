package store_test

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
)

var journalModes = []replication.JournalMode{replication.JournalOn, replication.JournalFsync, replication.JournalOff}

func TestStopsAndStartsOnAFullDiskKeepAllLocks(t *testing.T) {
	t.Parallel()
	for _, mode := range journalModes {
		hosttest.BubbleRun(t, mode.String(), func(t *testing.T) {
			h := newJournalHost(t, mode).start()
			h.grantAndRelease()
			h.disk.Fill(true)
			h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
			if mode != replication.JournalOff {
				h.fillDisk()
			}

			keys := []string{"held"}
			for _, key := range []string{"late", "later", "latest"} {
				keys = append(keys, key)
				h.Connect().Acquire("600", key)
				h.MustStop()
				h.image().withoutPower().expect(t, keys...)
				h.start()
			}
		})
	}
}

func TestStartOnAFullDiskKeepsTheJournal(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		h.Kill()
		h.disk.Fill(true)
		expectKeys(t, h.start().Node, "held")
		time.Sleep(3 * store.RetryInterval)
		h.image().expect(t, "held")

		h.Connect().Acquire("600", "unrecorded")
		h.image().expectLoss(t, "held")
	})
}

func TestMigrationOnAFullDiskKeepsTheStateFile(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.Storage = hosttest.SavedStorage(t)
		h.disk.Fill(true)
		h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
		h.start().expectNoGrant()
		h.image().expect(t, "k")
	})
}

func TestWaitLastsAsLongAsTheLongestLeaseGranted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		use  func(*journalHost)
		want time.Duration
	}{
		"no lock": {func(*journalHost) {}, 0},
		"a grant": {func(h *journalHost) { h.Connect().Acquire("29.5", "k") }, 30 * time.Second},
		"a renewal": {func(h *journalHost) {
			h.Connect().Call("K " + h.Connect().Acquire("30", "k") + " 120 k")
		}, 2 * time.Minute},
		"a restored lock": {func(h *journalHost) {
			churnKey(h.Connect(), "longer, but released", 1)
			h.Connect().Acquire("60", "k")
			h.restart()
		}, time.Minute},
		"a long grant on a full disk": {func(h *journalHost) {
			h.fillDisk()
			h.Connect().Acquire("3600", "k")
		}, time.Hour},
		"a short grant on a full disk": {func(h *journalHost) {
			h.fillDisk()
			h.Connect().Acquire("59", "k")
		}, 59 * time.Second},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalFsync).start()
			c.use(h)
			next := h.image().withoutPower().host(t)
			next.Options.Journal = replication.JournalFsync
			remove(next.disk, "snapshot")
			if got := next.start().Node.Status().Doubt; (got == nil) != (c.want == 0) || got != nil && got.Wait != c.want {
				t.Errorf("got the doubt %+v, want a wait of %s", got, c.want)
			}
		})
	}
}

func TestBootClockAgesLeasesUntilTheMachineRestarts(t *testing.T) {
	t.Parallel()
	for _, mode := range journalModes {
		hosttest.BubbleRun(t, mode.String(), func(t *testing.T) {
			h := newJournalHost(t, mode).start()
			h.Connect().Acquire("7200", "k")
			time.Sleep(2 * time.Second)
			h.MustStop()
			time.Sleep(58 * time.Second)

			for reboots, want := range []time.Duration{119 * time.Minute, 59 * time.Minute} {
				next := h.image().host(t)
				next.wallAhead, next.reboots = time.Hour, uint64(reboots)
				if got := locksOf(next.start().Node)["k"].Left; (got - want).Abs() > time.Second {
					t.Errorf("after %d reboots: %s left, want %s", reboots, got, want)
				}
			}
		})
	}
}

func TestWaitingDoubtReplacesAServingOne(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalOff, losses["a missing snapshot"])
		h.setMode(replication.JournalFsync)
		h.Connect().Acquire("60", "last")
		h.Kill()
		losses["a missing snapshot"](h.disk)
		h.start().expectNoGrant()
	})
}

// An earlier release reads that from the journal, and not from the manifest.
func TestJournalStaysUnsyncedOverAReload(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.Reload()
		synctest.Wait()
		h.Connect().Acquire("600", "lost")

		if !h.afterPowerLoss().Node.Status().Doubt.Waits() {
			t.Error("the node does not wait after the power loss")
		}

		// With that release's note in the manifest's place, this one reads the journal in the same way.
		remove(h.disk, "manifest")
		h.disk.Put("served", nil)
		if h.afterPowerLoss().Node.Status().Doubt == nil {
			t.Error("the journal does not show the power loss")
		}
	})
}

func TestShortLockWhoseReleaseAPowerLossTookIsHeldUntilTheWaitAndTheFloorHavePassed(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		token := h.Connect().Acquire("60", "k")
		h.restart()
		h.Connect().Call("R " + token + " k")
		next := h.afterPowerLoss()

		time.Sleep(59 * time.Second)
		expectKeys(t, next.Node, "k")
		time.Sleep(7 * time.Second)
		expectKeys(t, next.Node)
	})
}

func TestWaitingNodeRefusesRenewalsAndReleases(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalFsync, losses["a flipped bit"])
		h.Connect().Expect("K 1 60 last", "E K not-ready last")
		h.Connect().Expect("R 1 last", "E R not-ready last")
	})
}

func TestDamagedManifestKeepsTheLocksAndIsNamed(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn).start()
	h.grantAndRelease()
	next := h.image().host(t)
	next.disk.Put("manifest", nil)
	expectKeys(t, next.start().Node, "held")
	if got := next.Node.Status().Doubt; got == nil || !strings.Contains(got.Cause, "manifest is damaged") {
		t.Errorf("got the doubt %+v", got)
	}
}

// recordedImages returns the data directories of earlier releases that match a pattern, by commit and path.
func recordedImages(t *testing.T, pattern string) map[string]image {
	images := make(map[string]image)
	paths, _ := filepath.Glob("../../../test/compat/testdata/*/data.zip")
	for _, path := range paths {
		archive, err := zip.OpenReader(path)
		if err != nil {
			t.Fatal(err)
		}
		commit := filepath.Base(filepath.Dir(path))
		dirs, _ := fs.Glob(archive, pattern)
		for _, dir := range dirs {
			images[commit+"/"+dir] = readImage(t, archive, dir)
		}
		archive.Close()
	}
	return images
}

func readImage(t *testing.T, archive fs.FS, dir string) image {
	i := image{new(memdisk.Dir), new(memstorage.Storage)}
	for pattern, put := range map[string]func(string, []byte){
		"lock/journal/*":     i.disk.Put,
		"caddylock/*/node/*": func(name string, data []byte) { i.storage.Put(name, string(data)) },
	} {
		paths, _ := fs.Glob(archive, dir+"/"+pattern)
		for _, path := range paths {
			data, err := fs.ReadFile(archive, path)
			if err != nil {
				t.Fatal(err)
			}
			put(filepath.Base(path), data)
		}
	}
	return i
}

// outcome describes the locks and the doubt of a node that starts from the image.
func (i image) outcome(t *testing.T) string {
	h := i.host(t).start()
	defer h.Kill()
	held, waiting := h.Count()
	doubt := h.Node.Status().Doubt
	return fmt.Sprintf("%d held, %d waiting, in doubt: %t, waits: %t", held, waiting, doubt != nil, doubt.Waits())
}

func TestPowerLossDuringAMigrationChangesNothing(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"state", "journal", "notes/doubt-*/1", "notes/served/1", "notes/max-lease/1", "notes/unmerged/2"} {
		images := recordedImages(t, pattern)
		dirs := slices.Sorted(maps.Keys(images))
		if len(dirs) == 0 {
			t.Fatalf("no release has recorded %s", pattern)
		}
		for _, dir := range effort.Of(dirs[:1], dirs) {
			hosttest.BubbleRun(t, dir, func(t *testing.T) {
				recorded := images[dir]
				want := recorded.outcome(t)
				for n, point := range recorded.crashPointsOfAStart(t) {
					for _, storage := range []*memstorage.Storage{point.storage, recorded.storage} {
						if got := (image{point.disk, storage}).withoutPower().outcome(t); got != want {
							t.Errorf("point %d: got %s, want %s", n, got, want)
						}
					}
				}
			})
		}
	}
}

// crashedBeforeTheVerdict returns what a start leaves that crashes after it has opened the files, and has let
// its background work run.
func (i image) crashedBeforeTheVerdict(t *testing.T) image {
	h := i.host(t)
	defer h.Kill()
	// The start stores the last grants before it judges the files.
	h.Options.Monitor = &replication.Monitor{"job": time.Hour}
	var crashed image
	h.Storage.BeforeWrite = sync.OnceFunc(func() {
		synctest.Wait()
		crashed = h.image()
	})
	h.start()
	return crashed
}

// Both starts find a stored doubt, which asks for a save, and a manifest that is itself a reason to wait.
func TestCrashDuringASlowStartKeepsTheWait(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]func(*testing.T) image{
		"no manifest": func(t *testing.T) image {
			return recordedImages(t, "notes/unmerged/2")["e39e70a7/notes/unmerged/2"]
		},
		"an outdated manifest": func(t *testing.T) image {
			h := newJournalHost(t, replication.JournalOn).start()
			h.Connect().Acquire("5", "short")
			h = h.afterPowerLoss()
			time.Sleep(time.Second)
			backup := h.image()
			time.Sleep(70 * time.Second)
			h.restart()
			h.Connect().Acquire("600", "last")
			return image{backup.disk, h.image().storage}
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := files(t).crashedBeforeTheVerdict(t).host(t).start()
			time.Sleep(70 * time.Second)
			h.expectNoGrant()
		})
	}
}

func TestLoadingNodeHoldsAStartingPeerBack(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, 2, nil)
		empty, loading := nodes[0], nodes[1]
		loading.SmallJournal = 0
		loading.Start()
		hosttest.AwaitSettled(t, loading)
		c := loading.Caller()
		const locks = 700
		for i := range locks {
			c.Acquire("600", fmt.Sprint(i, strings.Repeat("k", 900)))
		}
		c.HangUp()
		loading.Stop()

		loaded := make(chan struct{})
		finish := sync.OnceFunc(func() { close(loaded) })
		defer finish()
		loading.Journal.(*memdisk.Dir).Before(func(op, name string) {
			if op == "open" && name == "manifest" {
				<-loaded
			}
		})
		loading.Start()
		empty.Start()
		empty.AwaitStatus("is held back", func(s replication.Status) bool {
			return s.Role == role.Starting && strings.Contains(s.Peers[1].Trouble, "still loading")
		})

		finish()
		hosttest.AwaitSettled(t, empty, loading)
		if got := empty.Node.Stats().Held; got != locks {
			t.Errorf("got %d locks, want %d", got, locks)
		}
	})
}
