package claim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/gofrs/flock"
)

// claim claims the endpoint for this process.
func (ep endpoint) claim() (release func(), err error) {
	if ep.port == 0 {
		return ep.claimFile(ep.host + ".lock")
	}
	return ep.claimPort()
}

// claimFile claims the endpoint by locking a file. Releasing the claim removes the file.
func (ep endpoint) claimFile(path string) (release func(), err error) {
	for {
		file, locked, err := tryLock(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			// The directory is missing, so no socket can exist in it. Listening will report the
			// error.
			return func() {}, nil
		case err != nil:
			return nil, fmt.Errorf("claiming %s: %w", ep, err)
		case !locked:
			return nil, &TakenError{Address: ep.String(), Other: ep.String()}
		case isAt(file, path):
			return func() {
				_ = os.Remove(path) // A leftover file is harmless.
				_ = file.Unlock()
			}, nil
		}
		// The previous owner removed the file after this process opened it. Try again.
		_ = file.Unlock()
	}
}

// tryLock locks a file, creating it if necessary. It tries without O_CREAT first, because some
// systems reject that flag for a file that another user left behind.
func tryLock(path string) (file *flock.Flock, locked bool, err error) {
	file = flock.New(path, flock.SetFlag(os.O_RDONLY))
	if locked, err = file.TryLock(); !errors.Is(err, fs.ErrNotExist) {
		return file, locked, err
	}
	file = flock.New(path)
	if locked, err = file.TryLock(); locked {
		_ = os.Chmod(path, 0o644) // #nosec G302 -- other users have to be able to see that it is locked
	}
	return file, locked, err
}

// isAt reports whether a locked file is still the one at its path.
func isAt(file *flock.Flock, path string) bool {
	locked, err := file.Stat()
	if err != nil {
		return false
	}
	current, err := os.Stat(path)
	return err == nil && os.SameFile(locked, current)
}
