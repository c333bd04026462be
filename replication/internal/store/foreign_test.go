//go:build unix

package store_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/poll"
)

// contentOf returns all files below a directory.
func contentOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := make(map[string]string)
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[strings.TrimPrefix(path, dir)] = string(content)
		return err
	}))
	return files
}

// startWithHistory starts a node whose journal and history are below dir.
func startWithHistory(t *testing.T, dir string, mode replication.JournalMode) *hosttest.Host {
	t.Helper()
	h := hosttest.NewHost(t)
	h.Options.Journal = mode
	settings := h.Settings()
	settings.Journal, settings.History = replication.JournalIn(filepath.Join(dir, "journal")), replication.JournalIn(filepath.Join(dir, "history"))
	must(t, h.Node.Start(context.Background(), settings))
	return h
}

func TestNodeThatStartedEmptyLeavesItsRealDataUntouched(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync, replication.JournalOff} {
		for name, pause := range map[string]time.Duration{"at once": 0, "later": 3 * time.Minute} {
			hosttest.BubbleRun(t, mode.String()+", stopped "+name, func(t *testing.T) {
				base := t.TempDir()
				path := func(dir string) string { return filepath.Join(base, dir) }
				real := startWithHistory(t, path("real"), replication.JournalOn)
				real.Connect().Acquire("3600", "reserved")
				real.MustStop()
				before := contentOf(t, path("real"))

				must(t, os.Mkdir(path("empty"), 0o700))
				mountOver(t, path, "empty")
				h := startWithHistory(t, path("mount"), mode)
				synctest.Wait()
				mountOver(t, path, "real")
				time.Sleep(pause)
				if status := h.Node.Status().Journal; pause > 0 && (h.Node.Serving() || !status.Replaced || !h.Warned("data-replaced")) {
					t.Errorf("the node serves, or does not say why not: %+v", status)
				}
				if err := h.Stop(); !errors.Is(err, store.ErrForeignData) {
					t.Errorf("the stop returned %v", err)
				}

				if !maps.Equal(contentOf(t, path("real")), before) {
					t.Error("the node has changed the data")
				}
				if _, err := h.Storage.Load(t.Context(), "state"); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("the node has written a state file, or its storage returned %v", err)
				}
				next := startWithHistory(t, path("mount"), replication.JournalOn)
				expectKeys(t, next.Node, "reserved")
				next.Connect().Acquire("30", "free")
				next.MustStop()
			})
		}
	}
}

// newMountedSite returns running nodes with the lock "first". A stopped cluster has left its data in "other".
func newMountedSite(t *testing.T, mode string) *site {
	s := newSite(t, mode)
	s.serve("other")
	s.acquire("other")
	s.stop()
	time.Sleep(5 * time.Second)

	s.each(func(t *testing.T, path func(string) string) {
		must(t, os.Mkdir(path("data"), 0o700))
		mountOver(t, path, "data")
	})
	s.serve("mount")
	s.acquire("first")
	return s
}

func (s *site) mountAt(i int, dir string) {
	synctest.Wait()
	mountOver(s.t, func(dir string) string { return filepath.Join(s.folders[i], dir) }, dir)
}

func TestActiveNodeWithForeignDataHandsOffAndItsPeersBringTheLocksBack(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			s := newSite(t, mode)
			s.serve("other")
			s.nodes[0].Stop()
			must(t, os.Mkdir(filepath.Join(s.folders[0], "empty"), 0o700))
			s.mountAt(0, "empty")
			s.startNode(0, "mount")
			hosttest.AwaitSettled(t, s.nodes[0], s.nodes[1:]...)
			s.acquire("first")

			s.mountAt(0, "other")
			poll.Until(t, "the second node serves", s.nodes[1].Node.Serving)
			s.acquire("last")
			time.Sleep(5 * time.Second)
			if s.serving() != s.nodes[1] {
				t.Fatal("the role has moved on")
			}
			note := filepath.Join(s.folders[0], "other", "unsaved-locks")
			_, err := os.Stat(note)
			must(t, err)

			s.nodes[0].Stop()
			s.startNode(0, "mount")
			hosttest.AwaitSettled(t, s.nodes[0], s.nodes[1:]...)
			if got := s.outcome(); got != serves {
				t.Errorf("the cluster %s", got)
			}
			if _, err := os.Stat(note); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the note is still there: %v", err)
			}
		})
	}
}

func TestNodesResumeOnceTheForeignDataIsUnmounted(t *testing.T) {
	t.Parallel()
	for mode := range siteModes {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			s := newMountedSite(t, mode)
			s.each(func(t *testing.T, path func(string) string) { mountOver(t, path, "other") })
			time.Sleep(5 * time.Second)
			if serves := s.serving() != nil; serves != (mode == "private") {
				t.Fatalf("serving on foreign data is %t", serves)
			}

			s.each(func(t *testing.T, path func(string) string) { mountOver(t, path, "data") })
			s.acquire("last")
			time.Sleep(15 * time.Second)
			s.kill()
			s.start("mount")
			if got := s.outcome(); got != serves {
				t.Errorf("the next start %s", got)
			}
		})
	}
}

func TestWaitForUnsavedLocksOutlastsARestart(t *testing.T) {
	t.Parallel()
	for mode := range siteModes {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			s := newMountedSite(t, mode)
			s.each(func(t *testing.T, path func(string) string) { mountOver(t, path, "other") })
			time.Sleep(2 * time.Second)
			for range 2 {
				s.kill()
				s.start("mount")
				if got := s.outcome(); got != waits {
					t.Fatalf("the next start %s", got)
				}
			}
		})
	}
}

// freezeManifest copies a manifest, and keeps even root from changing the copy. Its odd size makes a node replace the
// file, which the obstacle prevents.
func freezeManifest(t *testing.T, from, to string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(to, "manifest"), []byte(contentOf(t, from)["/manifest"]+"\x00"), 0o600))
	must(t, os.MkdirAll(filepath.Join(to, "manifest.new", "obstacle"), 0o700))
}

func TestNodeThatCannotWriteItsManifestStoresItsLastGrantsAtItsStop(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "private")
		n := s.nodes[0]
		n.Options.Monitor = &replication.Monitor{"job": time.Hour}
		s.serve("data")
		s.stop()
		s.each(func(t *testing.T, path func(string) string) { freezeManifest(t, path("data"), path("data")) })

		s.start("data")
		time.Sleep(3 * time.Second)
		before := n.Storage.Get("last-grants")
		s.acquire("job")
		s.stop()
		if n.Storage.Get("last-grants") == before {
			t.Error("the grant is not stored")
		}
	})
}

// A grant does not change the manifest, so an older copy can have the same one as the real data.
func TestNodeThatCannotWriteToAnOlderCopyLeavesItsRealDataUntouched(t *testing.T) {
	t.Parallel()
	type act = func(t *testing.T, path func(string) string)
	mount := func(t *testing.T, path func(string) string) { mountOver(t, path, "real") }
	remove := func(t *testing.T, path func(string) string) { must(t, os.RemoveAll(path("old"))) }

	for name, acts := range map[string][]act{"kept": {mount}, "deleted later": {mount, remove}, "deleted first": {remove, mount}} {
		for mode := range siteModes {
			hosttest.BubbleRun(t, name+"/"+mode, func(t *testing.T) {
				s := newSite(t, mode)
				s.serve("real")
				s.acquire("first")
				s.each(func(t *testing.T, path func(string) string) { copyDir(t, path("real"), path("old")) })
				s.acquire("last")
				s.kill()
				before := make(map[string]map[string]string)
				s.each(func(t *testing.T, path func(string) string) {
					before[path("real")] = contentOf(t, path("real"))
					freezeManifest(t, path("real"), path("old"))
					mountOver(t, path, "old")
				})

				s.start("mount")
				for _, act := range acts {
					time.Sleep(3 * time.Second)
					s.each(act)
				}
				time.Sleep(3 * time.Second)
				s.stop()
				s.each(func(t *testing.T, path func(string) string) {
					after := contentOf(t, path("real"))
					if delete(after, "/unsaved-locks"); !maps.Equal(after, before[path("real")]) {
						t.Error("the node has changed the data")
					}
				})
				for _, n := range s.nodes {
					if _, err := n.Storage.Load(t.Context(), "state"); !errors.Is(err, fs.ErrNotExist) {
						t.Errorf("the node has written a state file, or its storage returned %v", err)
					}
				}
			})
		}
	}
}

func TestRunningNodeRepairsItsOwnDamagedManifest(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		path := t.TempDir()
		h := startIn(t, path)
		synctest.Wait()
		must(t, os.WriteFile(filepath.Join(path, "manifest"), make([]byte, 32<<10), 0o600))
		time.Sleep(5 * time.Second)
		h.Connect().Acquire("30", "k")
		h.MustStop()

		next := startIn(t, path)
		expectKeys(t, next.Node, "k")
		next.Connect().Acquire("30", "free")
	})
}

func TestNodeThatMayNotReadItsPathStopsOnlyForAnotherVolume(t *testing.T) {
	t.Parallel()
	if os.Geteuid() == 0 {
		t.Skip("root may read every directory")
	}
	for volume, wantsService := range map[string]bool{"own": true, "other": false} {
		hosttest.BubbleRun(t, volume, func(t *testing.T) {
			base := t.TempDir()
			path := func(dir string) string { return filepath.Join(base, dir) }
			must(t, errors.Join(os.Mkdir(path("own"), 0o700), os.Mkdir(path("other"), 0o700)))
			mountOver(t, path, "own")
			h := startWithHistory(t, path("mount"), replication.JournalOn)
			h.Connect().Acquire("3600", "k")
			synctest.Wait()

			must(t, os.Chmod(path(volume), 0))
			mountOver(t, path, volume)
			time.Sleep(5 * time.Second)
			if status := h.Node.Status().Journal; h.Node.Serving() != wantsService || status.Replaced == wantsService {
				t.Errorf("serving is %v, and the journal's status is %+v", h.Node.Serving(), status)
			}

			must(t, os.Chmod(path(volume), 0o700))
			mountOver(t, path, "own")
			poll.Until(t, "the node serves", h.Node.Serving)
			h.MustStop()
		})
	}
}

func TestQuorumRewritesDeletedLogsUnderLoadAndSurvivesACrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "quorum")
		s.serve("data")
		s.acquire("first")

		locks := hosttest.NewLockClient(t, s.nodes)
		end := time.Now().Add(3 * time.Second)
		var callers sync.WaitGroup
		for _, key := range []string{"a", "b", "c"} {
			callers.Go(func() {
				for ; time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
					if err := locks.Do(t.Context(), key, func(context.Context) error { return nil }); err != nil {
						t.Error(err)
					}
				}
			})
		}
		s.each(func(t *testing.T, path func(string) string) { must(t, os.RemoveAll(path("data"))) })
		callers.Wait()
		s.acquire("last")

		s.kill()
		s.start("data")
		if got := s.outcome(); got != serves {
			t.Errorf("the next start %s", got)
		}
	})
}

// copiedQuorum returns a stopped quorum. Its nodes have copies in "new", which lack the lock "last".
func copiedQuorum(t *testing.T) *site {
	s := newSite(t, "quorum")
	s.serve("data")
	s.acquire("first")
	s.each(func(t *testing.T, path func(string) string) { copyApart(t, path("data"), path("new")) })
	s.acquire("last")
	s.stop()
	return s
}

func TestCopyOfARunningVoterDoesNotVoteAfterARestartAndJoinsAsANewNode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := copiedQuorum(t)
		s.startNode(0, "new")
		s.nodes[0].Stop()
		s.startNode(0, "new")
		s.startNode(1, "data")
		if got := s.outcome(); got != waits || !strings.Contains(s.nodes[0].Node.Status().Quorum.Trouble, "copied") {
			t.Fatalf("the cluster %s, and reports %+v", got, s.nodes[0].Node.Status().Quorum)
		}

		s.startNode(2, "data")
		if got := s.outcome(); got != serves {
			t.Fatalf("with a majority, the cluster %s", got)
		}
		s.kill()
		s.startNode(0, "new")
		s.startNode(1, "data")
		if got := s.outcome(); got != serves {
			t.Errorf("once the copy has joined, the cluster %s", got)
		}
	})
}

// A storage outside the data directory is not copied, so it can have a later generation than the copy's manifest.
func TestCopiesOfRunningVotersDoNotVoteBesideALaterStorage(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "quorum")
		s.serve("data")
		s.acquire("first")
		s.each(func(t *testing.T, path func(string) string) { copyApart(t, path("data"), path("new")) })
		time.Sleep(time.Minute)
		s.nodes[0].Stop()
		s.nodes[0].Start()
		hosttest.AwaitSettled(t, s.nodes[0], s.nodes[1:]...)
		s.acquire("last")
		s.stop()

		for i, n := range s.nodes {
			n.Journal = replication.JournalIn(filepath.Join(s.folders[i], "new"))
			n.Start()
		}
		if got := s.outcome(); got != waits {
			t.Errorf("the next start %s", got)
		}
	})
}

func TestCopiesOfAllVotersStayForARecovery(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := copiedQuorum(t)
		s.start("new")
		time.Sleep(5 * time.Second)
		_, err := s.nodes[0].Node.Recover(replication.RecoveryRequest{})
		must(t, err)
		hosttest.AwaitSettled(t, s.nodes[0], s.nodes[1:]...)
		expectKeys(t, s.nodes[0].Node, "first")
	})
}

func TestVotersThatStartedEmptyKeepTheirRealLogsInARollingRestart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "quorum")
		s.serve("data")
		s.acquire("first")
		s.acquire("last")
		s.stop()
		time.Sleep(5 * time.Second)
		s.serve("empty")

		for i, n := range s.nodes {
			n.Stop()
			s.startNode(i, "data")
			time.Sleep(5 * time.Second)
			if status := n.Node.Status().Quorum; i == 0 && (status.Majority || !strings.Contains(status.Trouble, "without any data")) {
				t.Errorf("the first node reports %+v", status)
			}
		}
		if got := s.outcome(); got != serves {
			t.Errorf("the cluster %s", got)
		}
	})
}

// A log's last entry is applied only after an election, because its commit is not on the disk.
func TestVoterKeepsARealLogWhoseOnlyLockIsInItsLastEntry(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "quorum")
		s.serve("data")
		s.acquire("last")
		for _, n := range s.nodes {
			n.Kill()
		}
		time.Sleep(5 * time.Second)
		s.serve("empty")

		for i, n := range s.nodes {
			n.Stop()
			s.startNode(i, "data")
			time.Sleep(5 * time.Second)
		}
		expectKeys(t, s.serving().Node, "last")
	})
}
