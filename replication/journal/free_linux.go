package journal

import (
	"errors"
	"syscall"
)

// Free returns the bytes that are left on the directory's disk. Only Linux has this method.
func (d OSDir) Free() (uint64, error) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(string(d), &disk); err != nil {
		return 0, err
	}
	if disk.Blocks == 0 { // Some virtual file systems report no size.
		return 0, errors.ErrUnsupported
	}
	return disk.Bavail * uint64(disk.Bsize), nil //nolint:gosec // a block's size is positive
}
