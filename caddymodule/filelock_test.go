//go:build unix

package caddymodule

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/gofrs/flock"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/poll"
)

// isLocked reports whether a process has locked the file. It creates none.
func isLocked(path string) bool {
	file := flock.New(path, flock.SetFlag(os.O_RDONLY))
	defer file.Unlock()
	isFree, err := file.TryLock()
	return !isFree && err == nil
}

func heldFileLock(t *testing.T) *fileLock {
	t.Helper()
	lock, err := takeFileLock(false)
	must(t, err)
	t.Cleanup(func() { must(t, lock.release()) })
	return lock
}

func TestSecondNodeIsRefusedAfterTheLockFileWasDeleted(t *testing.T) {
	for name, deleted := range map[string]string{"the file": "lock/node.lock", "its folder": "lock"} {
		t.Run(name, func(t *testing.T) {
			freshDirs(t)
			h := newHost()
			app := newApp(t, h)
			must(t, h.add(app))
			dialHost(t, h).Acquire("3600", "k")
			poll.UntilNil(t, func() error { return os.RemoveAll(filepath.Join(caddy.AppDataDir(), deleted)) })
			poll.Until(t, "the node has locked a new file", h.fileLock.holdsPath)

			second := newHost()
			err := second.add(newApp(t, second))
			for _, want := range []string{"already serves", "stop that process first", "option servers", "shared storage"} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("the second node got %v, want %q", err, want)
				}
			}

			must(t, h.remove(app))
			if isLocked(nodeFile(".lock")) {
				t.Error("the stopped node keeps its lock")
			}
		})
	}
}

// The node follows a folder that is renamed, so a second one must not start at the new path either.
func TestFileLockStaysInARenamedFolder(t *testing.T) {
	freshDirs(t)
	lock, folder := heldFileLock(t), filepath.Dir(nodeFile(".lock"))
	must(t, os.Rename(folder, folder+".renamed"))
	lock.relock()
	if _, err := os.Stat(folder); err == nil {
		t.Fatal("the node has created a folder where its operator may want a link")
	}
	must(t, os.Mkdir(folder, 0o700))
	lock.relock()

	for _, suffix := range []string{"", ".renamed"} {
		if !isLocked(filepath.Join(folder+suffix, "node.lock")) {
			t.Errorf("the file in lock%s is free", suffix)
		}
	}
}

func TestFileThatIsReplacedOftenKeepsOnlyItsLastLock(t *testing.T) {
	for _, suffix := range []string{".lock", ".id"} {
		freshDirs(t)
		lock, path := heldFileLock(t), nodeFile(suffix)
		for _, name := range []string{".first", ".second", ".third"} {
			replaceFile(t, path, nil)
			lock.relock()
			must(t, os.Link(path, path+name))
		}

		if first, second, third := isLocked(path+".first"), isLocked(path+".second"), isLocked(path+".third"); first || second || !third {
			t.Errorf("node%s: got the locks %t, %t and %t, want only the last", suffix, first, second, third)
		}
	}
}

// A restore replaces node.id and leaves node.lock, which a start script may delete later.
func TestNodeLocksAnIDFileThatAloneWasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		freshDirs(t)
		lock, path := heldFileLock(t), nodeFile(".id")
		replaceFile(t, path, nil)
		must(t, lock.lockID())
		go lock.follow(func() bool { return true })

		replaceFile(t, path, nil)
		time.Sleep(relockInterval)
		synctest.Wait()
		if !isLocked(path) {
			t.Error("the new node.id is free")
		}
	})
}

// A backup locks the directory that it copies. Replicas that share only certificates each mount their own folder lock.
func TestNodeLeavesTheLockOfItsDirectoriesToOthers(t *testing.T) {
	freshDirs(t)
	must(t, os.MkdirAll(journalDir(), 0o700))
	h := newHost()
	for _, dir := range []string{caddy.AppDataDir(), filepath.Dir(journalDir())} {
		backup := flock.New(dir, flock.SetFlag(os.O_RDONLY))
		must(t, backup.Lock())
		app := newApp(t, h)
		must(t, h.add(app))
		must(t, backup.Unlock())
		must(t, h.remove(app))

		must(t, h.add(app))
		if isLocked(dir) {
			t.Errorf("the running node keeps a backup from locking %s", dir)
		}
		must(t, h.remove(app))
	}
}

// The first node has had no time to lock the new file.
func TestSecondNodeIsRefusedRightAfterTheLockFileWasDeleted(t *testing.T) {
	for _, start := range []string{"a first start", "a later start"} {
		t.Run(start, func(t *testing.T) {
			freshDirs(t)
			if start == "a later start" {
				must(t, os.MkdirAll(journalDir(), 0o700))
				_, err := loadNodeID(false)
				must(t, err)
			}
			h := newHost()
			app := newApp(t, h)
			must(t, h.add(app))
			must(t, os.Remove(nodeFile(".lock")))

			second := newHost()
			secondApp := newApp(t, second)
			if err := second.add(secondApp); err == nil || !strings.Contains(err.Error(), "already serves") {
				t.Errorf("the second node got %v, want a refusal", err)
			}
			must(t, second.remove(secondApp))

			must(t, h.remove(app))
			if isLocked(nodeFile(".id")) {
				t.Error("the stopped node keeps its lock")
			}
		})
	}
}

// moveAndLink does what mv to another disk does, and leaves a link at the folder's path.
func moveAndLink(t *testing.T, folder, to string) {
	t.Helper()
	from, err := filepath.EvalSymlinks(folder)
	must(t, err)
	must(t, os.CopyFS(to, os.DirFS(from)))
	must(t, errors.Join(os.RemoveAll(from), os.RemoveAll(folder), os.Symlink(to, folder)))
}

func TestFileLockLeavesADiskFromWhichItsFolderHasMovedOn(t *testing.T) {
	freshDirs(t)
	lock, folder := heldFileLock(t), filepath.Dir(nodeFile(".lock"))
	_, err := loadNodeID(false)
	must(t, err)
	second, third := filepath.Join(t.TempDir(), "second-disk"), filepath.Join(t.TempDir(), "third-disk")
	for _, disk := range []string{second, third} {
		moveAndLink(t, folder, disk)
		lock.relock()
		if !isLocked(nodeFile(".lock")) || !isLocked(nodeFile(".id")) {
			t.Errorf("a file in %s is free", disk)
		}
	}

	for _, open := range leaks.Descriptors() {
		if strings.Contains(open, second) {
			t.Errorf("descriptor %s keeps the second disk busy", open)
		}
	}
}

// A second process keeps the port too, so a node that stopped granting would fail its share of the requests.
func TestNodeGoesOnGrantingWhileAnotherProcessHoldsItsLockFile(t *testing.T) {
	effort.SkipIfQuick(t)
	freshDirs(t)
	h := newHost()
	app := newApp(t, h)
	must(t, h.add(app))
	other := flock.New(nodeFile(".other"))
	must(t, other.Lock())
	defer other.Unlock()
	must(t, os.Rename(other.Path(), nodeFile(".lock")))

	time.Sleep(2 * relockInterval) // Nothing shows that the node has tried the file.
	dialHost(t, h).Acquire("3600", "k")

	must(t, other.Unlock())
	poll.Until(t, "the node has locked the new file", h.fileLock.holdsPath)
	must(t, h.remove(app))
}

// A site behind a read-only mount must not keep the data's owner from starting.
func TestNodeWithoutTheLockFileLeavesTheIDUnlocked(t *testing.T) {
	freshDirs(t)
	must(t, os.MkdirAll(nodeFile(".lock"), 0o700)) // Not even root can open a folder for writing.
	_, err := loadNodeID(false)
	must(t, err)
	lock, err := takeFileLock(true)
	must(t, err)
	must(t, lock.lockID())
	if isLocked(nodeFile(".id")) {
		t.Error("node.id is locked")
	}
	must(t, lock.release())
}

func TestErrorInLockingTheIDIsIgnored(t *testing.T) {
	freshDirs(t)
	must(t, heldFileLock(t).lockID()) // A private node may have failed to write the file.
}
