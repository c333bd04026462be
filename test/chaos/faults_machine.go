//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

var machineFaults = []*fault{
	{name: "a node's disk is full", needsNamespaces: true, breaksDisk: true, longest: 5 * second, begin: fillDisk},
	{name: "a node's disk is read-only", needsNamespaces: true, breaksDisk: true, longest: 5 * second, begin: remountReadOnly},
	{name: "a node has no descriptors left", harm: twoActives, shortest: second, longest: 4 * second, begin: exhaustDescriptors},
	{name: "a node's clock jumps by an hour", shiftsClock: true, longest: 4 * second, begin: shiftClock},
}

// fillDisk writes to a node's disk until it is full.
func fillDisk(bed *testbed, r *rand.Rand) (end func()) {
	const ballast = "ballast"
	disk := bed.disks[bed.randomNode(r)]
	file, err := disk.Create(ballast)
	if err != nil {
		bed.tb.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	for err == nil {
		_, err = file.Write(make([]byte, 4096))
	}
	if !errors.Is(err, unix.ENOSPC) {
		bed.tb.Fatal(err)
	}
	return func() { _ = disk.Remove(ballast) }
}

// remountReadOnly covers a node's disk with a read-only view of itself. The kernel refuses to remount
// the disk while the journal is open. The open files stay writable, so a journal fails at its next
// compaction, and cannot be removed then.
func remountReadOnly(bed *testbed, r *rand.Rand) (end func()) {
	data := bed.randomNode(r).DataDir()
	for _, flags := range []uintptr{unix.MS_BIND, unix.MS_BIND | unix.MS_REMOUNT | unix.MS_RDONLY} {
		if err := unix.Mount(data, data, "", flags, ""); err != nil {
			bed.tb.Fatalf("covering a disk: %v", err)
		}
	}
	return func() {
		if err := unix.Unmount(data, unix.MNT_DETACH); err != nil {
			bed.tb.Errorf("uncovering a disk: %v", err)
		}
	}
}

// exhaustingConns is the number of connections that use up a node's remaining descriptors.
const exhaustingConns = 60

// exhaustDescriptors lowers a node's descriptor limit and opens connections beyond it. The node
// accepts connections again only after a reload.
func exhaustDescriptors(bed *testbed, r *rand.Rand) (end func()) {
	n := bed.active(r)
	if n == nil {
		return noop
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	if err != nil {
		return noop // The process has just exited.
	}
	var before unix.Rlimit
	if err := unix.Prlimit(n.Pid(), unix.RLIMIT_NOFILE, nil, &before); err != nil {
		bed.tb.Fatal(err)
	}
	lowered := unix.Rlimit{Cur: uint64(len(files) + exhaustingConns/4), Max: before.Max}
	if err := unix.Prlimit(n.Pid(), unix.RLIMIT_NOFILE, &lowered, nil); err != nil {
		bed.tb.Fatal(err)
	}
	pid, disconnect := n.Pid(), bed.openSilent(n, exhaustingConns)
	return func() {
		disconnect()
		if n.Running() && n.Pid() == pid {
			_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil)
			_ = bed.reload(adminTimeout, n) // The node may be paused.
		}
	}
}

// shiftClock moves a node's wall clock an hour forward or back; see testdata/clock.txt.
func shiftClock(bed *testbed, r *rand.Rand) (end func()) {
	n := bed.randomNode(r)
	step := time.Hour
	if r.IntN(2) == 0 {
		step = -step
	}
	set := func(to time.Duration) {
		if err := os.WriteFile(n.Path("clock"), []byte(strconv.FormatInt(int64(to), 10)), 0o600); err != nil {
			bed.tb.Fatal(err)
		}
	}
	set(step)
	return func() { set(0) }
}
