package journal

import (
	"errors"
	"io/fs"
	"syscall"
)

// Sync uses fdatasync, which skips the write of the modification time. Control keeps the descriptor valid if
// the file is closed meanwhile.
func (f osFile) Sync() error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}

	var syncErr error
	err = raw.Control(func(fd uintptr) {
		syncErr = syscall.Fdatasync(int(fd))
		for errors.Is(syncErr, syscall.EINTR) {
			syncErr = syscall.Fdatasync(int(fd))
		}
	})
	if err := errors.Join(err, syncErr); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
	}
	return nil
}
