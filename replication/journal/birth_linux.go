package journal

import (
	"os"

	"golang.org/x/sys/unix"
)

// birthOf returns when a file was created, in nanoseconds since 1970, or 0 if its file system does not tell.
func birthOf(file *os.File) int64 {
	var stat unix.Statx_t
	err := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &stat) //nolint:gosec // a descriptor fits
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return stat.Btime.Sec*1e9 + int64(stat.Btime.Nsec)
}
