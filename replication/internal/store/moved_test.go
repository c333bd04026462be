//go:build unix

package store_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

// startIn starts a node with a journal in a real directory, and with an empty storage, as if that had moved too.
func startIn(t *testing.T, path string) *hosttest.Host {
	t.Helper()
	h, world := hosttest.NewHost(t), hosttest.RealWorld()
	world.Runtime.Boot, world.SmallJournal = 1, 8<<10
	h.ReplaceNode(world)
	settings := h.Settings()
	settings.Journal = replication.JournalIn(path)
	if err := h.Node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	return h
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	must(t, os.CopyFS(to, os.DirFS(from)))
}

func TestLocksSurviveAMoveOfTheDirectoryUnderTheRunningNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		move      func(t *testing.T, path, other string)
		nextPaths []string
	}{
		"deleted": {func(t *testing.T, path, _ string) { must(t, os.RemoveAll(path)) }, []string{"data"}},
		"emptied": {func(t *testing.T, path, _ string) {
			files, _ := filepath.Glob(filepath.Join(path, "*"))
			for _, file := range files {
				must(t, os.Remove(file))
			}
		}, []string{"data"}},
		"renamed": {func(t *testing.T, path, other string) { must(t, os.Rename(path, other)) }, []string{"other", "data"}},
		"renamed and linked": {func(t *testing.T, path, other string) {
			must(t, os.Rename(path, other))
			must(t, os.Symlink(other, path))
		}, []string{"data", "other"}},
		"moved by copying, and linked": {func(t *testing.T, path, other string) {
			copyDir(t, path, other)
			must(t, os.RemoveAll(path))
			must(t, os.Symlink(other, path))
		}, []string{"data", "other"}},
		"renamed, and copied back": {func(t *testing.T, path, other string) {
			must(t, os.Rename(path, other))
			copyDir(t, other, path)
		}, []string{"data"}},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			base := t.TempDir()
			h := startIn(t, filepath.Join(base, "data"))
			h.Connect().Acquire("30", "before")
			synctest.Wait()
			c.move(t, filepath.Join(base, "data"), filepath.Join(base, "other"))
			h.Connect().Acquire("30", "after")
			h.MustStop()

			for _, path := range c.nextPaths {
				next := startIn(t, filepath.Join(base, path))
				expectKeys(t, next.Node, "after", "before")
				if doubt := next.Node.Status().Doubt; doubt != nil {
					t.Errorf("in %s: got the doubt %+v", path, doubt)
				}
				next.MustStop()
			}
		})
	}
}

// crashIn ends the node, and puts back the files that a crash would leave, because Kill closes the journal.
func crashIn(t *testing.T, h *hosttest.Host, path string) {
	t.Helper()
	synctest.Wait()
	image := filepath.Join(t.TempDir(), "image")
	copyDir(t, path, image)
	h.Kill()

	files, _ := filepath.Glob(filepath.Join(path, "*"))
	for _, file := range files {
		must(t, os.Remove(file))
	}
	copyDir(t, image, path)
}

func TestJournalOfADeletedDirectoryIsWrittenAgainBeforeACrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "data")
		h := startIn(t, path)
		h.Connect().Acquire("30", "before")
		synctest.Wait()
		must(t, os.RemoveAll(path))
		poll.Until(t, "the node notices", func() bool { return h.Warned("journal-displaced") })
		h.Connect().Acquire("30", "after")

		crashIn(t, h, path)
		expectKeys(t, startIn(t, path).Node, "after", "before")
	})
}

func TestCompactionsFollowARenamedDirectory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		path, other := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "other")
		h := startIn(t, path)
		synctest.Wait()
		must(t, os.Rename(path, other))
		for range 10 {
			churnKey(h.Connect(), strings.Repeat("k", 1000), 10)
			synctest.Wait()
		}
		h.Connect().Acquire("30", "after")

		crashIn(t, h, other)
		next := startIn(t, other)
		expectKeys(t, next.Node, "after")
		if doubt := next.Node.Status().Doubt; doubt != nil {
			t.Errorf("got the doubt %+v", doubt)
		}
	})
}

func TestCopyOfADirectoryWaitsOnlyIfItsJournalWasOpen(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		base := t.TempDir()
		h := startIn(t, filepath.Join(base, "data"))
		synctest.Wait()
		copyDir(t, filepath.Join(base, "data"), filepath.Join(base, "early"))
		h.Connect().Acquire("600", "k")
		h.MustStop()
		copyDir(t, filepath.Join(base, "data"), filepath.Join(base, "late"))

		doubt := startIn(t, filepath.Join(base, "early")).Node.Status().Doubt
		if doubt == nil || doubt.Wait != h.Options.MaxLease || !strings.Contains(doubt.Cause, "copied") {
			t.Errorf("got the doubt %+v, want a wait for max_lease", doubt)
		}
		late := startIn(t, filepath.Join(base, "late"))
		expectKeys(t, late.Node, "k")
		late.Connect().Acquire("30", "other")
	})
}

// Other files, such as the history, soon bring back the folder around the journal's old path.
func TestStartAtTheOldPathOfARenamedDirectoryWaitsAfterACrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		data := filepath.Join(t.TempDir(), "data")
		path := filepath.Join(data, "journal")
		h := startIn(t, path)
		h.Connect().Acquire("600", "k")
		synctest.Wait()
		must(t, os.Rename(data, data+".old"))
		time.Sleep(time.Minute)
		if _, err := os.Lstat(data); err == nil {
			t.Fatal("the node has taken the old path, so the operator cannot put a link there")
		}
		must(t, os.Mkdir(data, 0o700))
		poll.Until(t, "the node notices", func() bool { return h.Warned("journal-renamed") })

		crashIn(t, h, path)
		doubt := startIn(t, path).Node.Status().Doubt
		if doubt == nil || doubt.Wait != h.Options.MaxLease || !strings.Contains(doubt.Cause, "renamed") {
			t.Errorf("got the doubt %+v, want a wait for max_lease", doubt)
		}
	})
}
