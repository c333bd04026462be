package caddymodule

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/caddylock/caddylock/replication/journal"
)

// relockInterval is how long a second process can start unnoticed after the locked files have left their paths.
const relockInterval = time.Second

// fileLock keeps a second process from running the same node. Caddy would not notice one, because it lets processes
// share a port. The system releases the lock when the process dies.
//
// A lock belongs to a file, and the file can be deleted or moved. Start scripts like to delete a lock file, so the node
// that holds node.lock also locks node.id. It also locks each file that takes the place of either. It keeps its first
// node.lock, whose folder may return to the path. It gives up those in between, because they would keep their disks busy.
//
// It does not lock the directory. That would refuse replicas that share only certificates, and a start during a backup
// under flock.
type fileLock struct {
	path, idPath string
	// released is closed by release.
	released chan struct{}

	mu sync.Mutex
	// first is the first node.lock, latest the last file that has taken its place, and id the last node.id.
	first, latest, id lockedFile
}

// lockedFile is zero if it has no file.
type lockedFile struct {
	lock *flock.Flock
	info fs.FileInfo
}

// replace unlocks the file, and takes next in its place.
func (f *lockedFile) replace(next lockedFile) (err error) {
	if f.lock != nil {
		err = f.lock.Unlock()
	}
	*f = next
	return err
}

// takeFileLock locks the node's file. A private node goes on without it if its disk takes no writes. The store reports
// such a disk.
func takeFileLock(isPrivate bool) (*fileLock, error) {
	l := &fileLock{path: nodeFile(".lock"), idPath: nodeFile(".id"), released: make(chan struct{})}

	// A reader can lock a file too, so a lock server starts on a read-only disk. A site behind a read-only mount must
	// not do that, because it would keep the data's owner from starting.
	var options []flock.Option
	if isPrivate {
		options = append(options, forWriting)
	}

	var locked bool
	err := journal.OSDir(filepath.Dir(l.path)).Create()
	if err == nil {
		locked, err = l.tryLock(l.path, options...)
	}
	switch {
	case err != nil && !isPrivate:
		return nil, fmt.Errorf("creating the lock node's file %s: %w", l.path, err)
	case err == nil && !locked:
		return nil, errHeld(l.path)
	}
	return l, nil
}

func errHeld(path string) error {
	return fmt.Errorf("another caddy process already serves this lock node: it holds %s; stop that process first, "+
		"or let the directive lock use a lock server with the option servers, or give each process its own data directory "+
		"(XDG_DATA_HOME) and one shared storage for the certificates, in which case each grants its own locks and slots", path)
}

var forWriting = flock.SetFlag(os.O_CREATE | os.O_RDWR)

// lockID locks node.id if the node holds node.lock. It fails only if another process has that lock, because node.lock
// suffices on a disk that cannot lock this file. It does nothing on Windows, where a lock would keep backups from
// reading the ID, and where an open node.lock cannot be deleted.
func (l *fileLock) lockID() error {
	if runtime.GOOS == "windows" || !l.holdsPath() || l.holds(l.idPath) {
		return nil
	}
	if locked, err := l.tryLock(l.idPath, flock.SetFlag(os.O_RDONLY)); err == nil && !locked {
		return errHeld(l.idPath)
	}
	return nil
}

// tryLock locks the file that is at path now. It does not hold mu meanwhile, because the disk may hang.
func (l *fileLock) tryLock(path string, options ...flock.Option) (locked bool, err error) {
	lock := flock.New(path, append(options, flock.SetPermissions(0o600))...)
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

	switch file := (lockedFile{lock, info}); {
	case path == l.idPath:
		_ = l.id.replace(file)
	case l.first.lock == nil:
		l.first = file
	default:
		_ = l.latest.replace(file)
		_ = l.id.replace(lockedFile{}) // The new folder may have no node.id to replace it.
	}
	return true, nil
}

// follow locks each new file at the paths, until release. It does so only while the node claims them, because an open
// file would keep an operator from taking back a wrong mount.
func (l *fileLock) follow(claimsPath func() bool) {
	ticker := time.NewTicker(relockInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.released:
			return
		case <-ticker.C:
			holdsBoth := l.holdsPath() && l.holds(l.idPath)
			if !holdsBoth && claimsPath() {
				l.relock()
			}
		}
	}
}

// relock locks the files at the paths. It creates node.lock but not its directory, because an operator who has moved the
// directory may be about to put a link there. The store reports a disk that takes no writes, and another node's data.
func (l *fileLock) relock() {
	if !l.holdsPath() {
		_, _ = l.tryLock(l.path, forWriting)
	}
	_ = l.lockID()
}

// holdsPath reports whether this node has locked the node.lock that is at the path now.
func (l *fileLock) holdsPath() bool { return l.holds(l.path) }

func (l *fileLock) holds(path string) bool {
	info, err := os.Stat(path)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && (os.SameFile(l.first.info, info) || os.SameFile(l.latest.info, info) || os.SameFile(l.id.info, info))
}

// release unlocks all files. Call it once. node.id comes first, so that the next holder of node.lock finds it free.
func (l *fileLock) release() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.released)
	return errors.Join(l.id.replace(lockedFile{}), l.latest.replace(lockedFile{}), l.first.replace(lockedFile{}))
}
