package cli

import (
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A process can start with signals ignored, because of nohup, a shell trap or systemd. By
// convention it keeps ignoring them and its children inherit that. The Go runtime does so only for
// SIGHUP and SIGINT. For most other signals it installs handlers before any user code runs, so
// children ignore nothing.
//
// The original dispositions survive in a runtime table that has no accessor. This file finds the
// table by marking it. Calling signal.Ignore and then signal.Notify sets a signal's entry to
// SIG_IGN, so the unused real-time signals can carry a recognizable pattern. If the pattern is not
// found, only the signals that the kernel still reports as ignored are preserved.
const (
	firstMarked, lastMarked = 35, 64
	// pattern has one bit per real-time signal. A set bit marks the entry with SIG_IGN.
	pattern uint32 = 0b10_1101_0011_1000_1011_0010_1110_0101
	// ignored is SIG_IGN.
	ignored = 1
	// maxDistance is how far to look for the table, in entries.
	maxDistance = 1 << 14
)

// handlers has the layout of the runtime's table, with one entry per signal.
type handlers [lastMarked + 1]uintptr

// tableNeighbour lies near the runtime's table, because the linker sorts variables by size.
var tableNeighbour handlers

// keepIgnored ignores the signals that were ignored when the process started, so that children
// inherit them as ignored.
func keepIgnored() {
	current := stillIgnored()
	markTable()
	original := findTable()
	for _, sig := range inheritedSignals() {
		if current>>(sig-1)&1 == 1 || original[sig] == ignored {
			signal.Ignore(sig)
		}
	}
}

// inheritedSignals lists the signals whose disposition is preserved. It excludes fault signals,
// SIGCHLD and the signals that the Go runtime needs.
func inheritedSignals() []syscall.Signal {
	return []syscall.Signal{
		unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGPIPE, unix.SIGALRM, unix.SIGTERM,
		unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU, unix.SIGXCPU, unix.SIGXFSZ, unix.SIGVTALRM, unix.SIGIO, unix.SIGPWR,
	}
}

// stillIgnored returns a bit for each signal that the process ignores.
func stillIgnored() (mask uint64) {
	status, _ := os.ReadFile("/proc/self/status") // Without it, no bit is set.
	for line := range strings.Lines(string(status)) {
		if text, ok := strings.CutPrefix(line, "SigIgn:"); ok {
			mask, _ = strconv.ParseUint(strings.TrimSpace(text), 16, 64)
		}
	}
	return mask
}

func markTable() {
	c := make(chan os.Signal, 1)
	defer signal.Stop(c)
	for sig := syscall.Signal(firstMarked); sig <= lastMarked; sig++ {
		if isMarked(sig) {
			signal.Ignore(sig)
			signal.Notify(c, sig)
		}
	}
}

func isMarked(sig syscall.Signal) bool { return pattern>>(sig-firstMarked)&1 == 1 }

// findTable returns a copy of the runtime's table, or an empty table if it is not found.
func findTable() (found handlers) {
	near := memoryNear(uintptr(unsafe.Pointer(&tableNeighbour)))
	for ; len(near) >= len(found); near = near[1:] {
		if table := (*handlers)(near); table.hasMarks() {
			return *table
		}
	}
	return found
}

func (h *handlers) hasMarks() bool {
	for sig := syscall.Signal(firstMarked); sig <= lastMarked; sig++ {
		if isMarked(sig) != (h[sig] == ignored) || h[sig] > ignored {
			return false
		}
	}
	return true
}

// memoryNear copies this process's memory around addr. It uses process_vm_readv, which returns an
// error for unmapped pages instead of crashing.
func memoryNear(addr uintptr) (near []uintptr) {
	const size = unsafe.Sizeof(addr)
	page := uintptr(os.Getpagesize())
	buffer := make([]uintptr, page/size)
	local := unix.Iovec{Base: (*byte)(unsafe.Pointer(&buffer[0]))}
	local.SetLen(int(page))
	first := addr&^(page-1) - maxDistance*size
	for from := first; from < first+2*maxDistance*size; from += page {
		remote := unix.RemoteIovec{Base: from, Len: int(page)}
		n, err := unix.ProcessVMReadv(os.Getpid(), []unix.Iovec{local}, []unix.RemoteIovec{remote}, 0)
		switch {
		case err == nil && n == int(page):
			near = append(near, buffer...)
		case from > addr:
			return near
		default:
			near = nil // Start again after the unmapped page.
		}
	}
	return near
}
