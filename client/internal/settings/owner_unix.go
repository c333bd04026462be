//go:build unix

package settings

import (
	"errors"
	"io/fs"
	"syscall"
)

// ownerOf returns the file's owner and group, if the system provides them.
func ownerOf(info fs.FileInfo) (_ owner, known bool) {
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return owner{}, false
	}
	return owner{int(stat.Uid), int(stat.Gid)}, true
}

// isReadOnly reports whether a file is on a read-only file system.
func isReadOnly(path string) bool {
	const writable = 2 // W_OK
	return errors.Is(syscall.Access(path, writable), syscall.EROFS)
}
