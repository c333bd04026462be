//go:build unix

package commands

import (
	"errors"
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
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
func isReadOnly(path string) bool { return errors.Is(unix.Access(path, unix.W_OK), unix.EROFS) }
