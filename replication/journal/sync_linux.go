package journal

import (
	"errors"
	"io/fs"
	"syscall"
)

// Sync uses fdatasync, which skips the write of the modification time.
func (f osFile) Sync() error {
	err := syscall.Fdatasync(int(f.Fd()))
	for errors.Is(err, syscall.EINTR) {
		err = syscall.Fdatasync(int(f.Fd()))
	}
	if err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
	}
	return nil
}
