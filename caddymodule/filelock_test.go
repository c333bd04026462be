//go:build unix

package caddymodule

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/gofrs/flock"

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
func TestFileLockStaysInRenamedFolders(t *testing.T) {
	freshDirs(t)
	lock, folder := heldFileLock(t), filepath.Dir(nodeFile(".lock"))
	for _, to := range []string{".first", ".second"} {
		must(t, os.Rename(folder, folder+to))
		lock.relock()
		if _, err := os.Stat(folder); err == nil {
			t.Fatal("the node has created a folder where its operator may want a link")
		}
		must(t, os.Mkdir(folder, 0o700))
		lock.relock()
	}

	for _, suffix := range []string{"", ".first", ".second"} {
		if !isLocked(filepath.Join(folder+suffix, "node.lock")) {
			t.Errorf("the file in lock%s is free", suffix)
		}
	}
}

func TestFileThatIsReplacedOftenTakesFewDescriptors(t *testing.T) {
	freshDirs(t)
	lock, path := heldFileLock(t), nodeFile(".lock")
	must(t, os.Rename(path, path+".first"))
	for range 3 * maxLockedFiles {
		replaceFile(t, path, nil)
		lock.relock()
	}

	if len(lock.files) != maxLockedFiles || !isLocked(path) || !isLocked(path+".first") {
		t.Errorf("got %d locks, want %d with the first and the last", len(lock.files), maxLockedFiles)
	}
}

// A backup locks the directory that it copies. Replicas that share only certificates each mount their own folder lock.
func TestNodeLeavesTheLockOfItsDirectoriesToOthers(t *testing.T) {
	freshDirs(t)
	must(t, os.MkdirAll(journalDir(), 0o700))
	for _, dir := range []string{caddy.AppDataDir(), filepath.Dir(journalDir())} {
		backup := flock.New(dir, flock.SetFlag(os.O_RDONLY))
		must(t, backup.Lock())
		defer backup.Unlock()
	}

	h := newHost()
	app := newApp(t, h)
	must(t, h.add(app))
	must(t, h.remove(app))
}
