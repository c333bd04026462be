package caddymodule

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// relockInterval is how long a second process can start unnoticed after the lock file has left its path.
	relockInterval = time.Second
	// maxLockedFiles bounds the descriptors of a node whose lock file is replaced again and again, as by rsync.
	maxLockedFiles = 8
)

// fileLock keeps a second process from running the same node. Caddy would not notice one, because it lets processes
// share a port. The system releases the lock when the process dies.
//
// A lock belongs to a file, and the file can be deleted or moved. So the node also locks each file that takes its place.
// It keeps the earlier locks, because it follows a directory that is renamed.
//
// It does not lock the directory. That would refuse replicas that share only certificates, and a start during a backup
// under flock.
type fileLock struct {
	path string
	// released is closed by release.
	released chan struct{}

	mu sync.Mutex
	// files are the locked files, oldest first.
	files []lockedFile
}

type lockedFile struct {
	lock *flock.Flock
	info fs.FileInfo
}

// takeFileLock locks the node's file. A private node goes on without it if its disk takes no writes. The store reports
// such a disk.
func takeFileLock(isPrivate bool) (*fileLock, error) {
	l := &fileLock{path: nodeFile(".lock"), released: make(chan struct{})}

	// A reader can lock a file too, so a lock server starts on a read-only disk. A site behind a read-only mount must
	// not do that, because it would keep the data's owner from starting.
	var options []flock.Option
	if isPrivate {
		options = append(options, forWriting)
	}

	var locked bool
	err := journal.OSDir(filepath.Dir(l.path)).Create()
	if err == nil {
		locked, err = l.tryLock(options...)
	}
	switch {
	case err != nil && !isPrivate:
		return nil, fmt.Errorf("creating the lock node's file %s: %w", l.path, err)
	case err == nil && !locked:
		return nil, fmt.Errorf("another caddy process already serves this lock node: it holds %s; stop that process first, "+
			"or let the directive lock use a lock server with the option servers, or give each process its own data directory "+
			"(XDG_DATA_HOME) and one shared storage for the certificates, in which case each grants its own locks and slots", l.path)
	}
	return l, nil
}

var forWriting = flock.SetFlag(os.O_CREATE | os.O_RDWR)

// tryLock locks the file that is at the path now. It does not hold mu meanwhile, because the disk may hang.
func (l *fileLock) tryLock(options ...flock.Option) (locked bool, err error) {
	lock := flock.New(l.path, append(options, flock.SetPermissions(0o600))...)
	if locked, err = lock.TryLock(); !locked {
		return false, err
	}
	info, _ := lock.Stat() // Without it, follow only tries the path each time.

	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.released:
		return false, lock.Unlock()
	default:
	}

	l.files = append(l.files, lockedFile{lock, info})
	if len(l.files) > maxLockedFiles {
		_ = l.files[1].lock.Unlock()
		l.files = slices.Delete(l.files, 1, 2)
	}
	return true, nil
}

// follow locks each new file at the path, until release. It does so only while the node claims that path, because an open
// file would keep an operator from taking back a wrong mount.
func (l *fileLock) follow(claimsPath func() bool) {
	ticker := time.NewTicker(relockInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.released:
			return
		case <-ticker.C:
			if !l.holdsPath() && claimsPath() {
				l.relock()
			}
		}
	}
}

// relock locks the file at the path. It creates that file but not its directory, because an operator who has moved the
// directory may be about to put a link there.
func (l *fileLock) relock() {
	_, _ = l.tryLock(forWriting) // The store reports a disk that takes no writes, and another node's data.
}

// holdsPath reports whether the file at the path is locked by this node.
func (l *fileLock) holdsPath() bool {
	info, err := os.Stat(l.path)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && slices.ContainsFunc(l.files, func(f lockedFile) bool { return os.SameFile(f.info, info) })
}

// release unlocks all files. Call it once.
func (l *fileLock) release() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.released)
	for _, f := range l.files {
		err = errors.Join(err, f.lock.Unlock())
	}
	l.files = nil
	return err
}
