//go:build !race

package socket

import (
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// Go's monitor thread (sysmon) sleeps while the program is idle, and an ordinary system call wakes
// it. For a program that waits for each reply, that is a quarter of the processor time of a request.
// A raw system call lets it sleep. The socket never blocks, so the runtime need not know of the call.

const (
	// rawPeriod is how long reads stay raw, and so how long the monitor may sleep through work.
	rawPeriod = 10 * time.Millisecond
	// ordinaryReads is the number of ordinary reads between two such periods. It keeps a connection
	// that is rarely used from paying for a timer with each reply.
	ordinaryReads = 16
)

// reader reads with raw system calls, but only while a timer is pending.
//
// The monitor preempts goroutines, so it must wake soon after a reply has put the program to work.
// Otherwise a holder that only computes could keep its own renewals from running. The monitor never
// sleeps past a timer that it knows of, and an ordinary call makes it look at the timers again.
type reader struct {
	timerPending atomic.Bool
	ordinary     uint // counts the ordinary reads
}

func (r *reader) read(fd int, p []byte) (int, error) {
	if r.timerPending.Load() {
		return rawCall(syscall.SYS_READ, fd, p)
	}
	if r.ordinary++; r.ordinary%ordinaryReads == 0 {
		r.timerPending.Store(true)
		time.AfterFunc(rawPeriod, func() { r.timerPending.Store(false) })
	}
	return syscall.Read(fd, p)
}

// write needs no timer, because it does not end a time in which the program was idle.
func write(fd int, p []byte) (int, error) { return rawCall(syscall.SYS_WRITE, fd, p) }

func rawCall(number uintptr, fd int, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(number, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
