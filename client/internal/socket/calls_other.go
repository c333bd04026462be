//go:build unix && (!linux || race)

package socket

import "syscall"

// Only Linux allows raw system calls. The race detector needs the ordinary ones too, because they
// tell it that a write comes before the read of its bytes. It would otherwise report a race between
// two clients that take turns under a lock.

type reader struct{}

func (reader) read(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }

func write(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
