//go:build unix

package limits

import "syscall"

// openFileLimit returns the process's open file limit. Go raises it to the hard limit at startup.
func openFileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return unlimitedFiles
	}
	return int(min(limit.Cur, unlimitedFiles))
}
