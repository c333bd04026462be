package journal

import (
	"os"
	"syscall"
)

// birthOf returns when a file was created, in nanoseconds since 1970, or 0 if its file system does not tell.
func birthOf(file *os.File) int64 {
	info, err := file.Stat()
	if err != nil {
		return 0
	}
	return max(0, info.Sys().(*syscall.Stat_t).Birthtimespec.Nano())
}
