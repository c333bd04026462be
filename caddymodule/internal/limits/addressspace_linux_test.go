package limits

import (
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
	"testing"
)

func TestLimitOnAddressesLowersTheBudget(t *testing.T) {
	var before syscall.Rlimit
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil || syscall.Getrlimit(syscall.RLIMIT_AS, &before) != nil {
		t.Skip("cannot read the size of the address space")
	}
	var pages uint64
	if _, err := fmt.Sscan(string(statm), &pages); err != nil {
		t.Fatal(err)
	}
	const free = 512 << 20
	if ReadMemory().Bytes < free {
		t.Skip("another limit is lower")
	}
	limit := syscall.Rlimit{Cur: pages*uint64(os.Getpagesize()) + free, Max: before.Max} //nolint:gosec // a positive size
	if err := syscall.Setrlimit(syscall.RLIMIT_AS, &limit); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_AS, &before)
	var applied syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_AS, &applied); err != nil {
		t.Fatal(err)
	}
	if applied != limit {
		t.Skip("this system ignores a limit on addresses, as qemu does")
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer func(cached func() []Memory) { rlimits = cached }(rlimits)
	rlimits = readRlimits

	got := ReadMemory()
	if got.Source != "ulimit -v" || got.Bytes >= free || got.ForClients() <= 0 || got.ForClients() > free/3 {
		t.Errorf("got %+v with %d bytes for clients, want a part of %d bytes", got, got.ForClients(), free)
	}
	if goLimit := debug.SetMemoryLimit(-1); goLimit != got.Bytes {
		t.Errorf("Go's memory limit is %d, want %d", goLimit, got.Bytes)
	}
}
