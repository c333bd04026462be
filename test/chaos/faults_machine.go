//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/clustertest"
)

var machineFaults = []*fault{
	{name: "the disk of a node is full", isolated: true, disk: true, longest: 5 * second, begin: fill},
	{name: "the disk of a node cannot be written", isolated: true, disk: true, longest: 5 * second, begin: protect},
	{name: "a node has no descriptors left", harm: twoActives, shortest: second, longest: 4 * second, begin: exhaust},
	{name: "the clock of a node is set by an hour", time: true, longest: 4 * second, begin: setClock},
}

func (w *world) any(r *rand.Rand) *clustertest.Node {
	return w.cluster.Nodes[r.IntN(len(w.cluster.Nodes))]
}

// fill writes to a node's disk until nothing fits on it.
func fill(w *world, r *rand.Rand) (end func()) {
	ballast := filepath.Join(disk(w.any(r)), "ballast")
	file, err := os.Create(ballast)
	if err != nil {
		w.tb.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	for err == nil {
		_, err = file.Write(make([]byte, 4096))
	}
	if !errors.Is(err, unix.ENOSPC) {
		w.tb.Fatal(err)
	}
	return func() { _ = os.Remove(ballast) }
}

// protect makes a node's disk one that can only be read.
func protect(w *world, r *rand.Rand) (end func()) {
	data := disk(w.any(r))
	remount := func(flags uintptr) {
		if err := unix.Mount("", data, "", unix.MS_REMOUNT|flags, ""); err != nil {
			w.tb.Error(fmt.Errorf("mounting a disk again: %w", err))
		}
	}
	remount(unix.MS_RDONLY)
	return func() { remount(0) }
}

// crowd is how many connections use up what is left of a node's descriptors.
const crowd = 60

// exhaust leaves a node few descriptors, and uses them. It takes a reload for it to
// accept connections again.
func exhaust(w *world, r *rand.Rand) (end func()) {
	n := w.active(r)
	if n == nil {
		return nothing
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	if err != nil {
		return nothing // it has just ended
	}
	var before unix.Rlimit
	few := unix.Rlimit{Cur: uint64(len(files) + crowd/4)}
	if err := unix.Prlimit(n.Pid(), unix.RLIMIT_NOFILE, nil, &before); err != nil {
		w.tb.Fatal(err)
	}
	few.Max = before.Max
	if err := unix.Prlimit(n.Pid(), unix.RLIMIT_NOFILE, &few, nil); err != nil {
		w.tb.Fatal(err)
	}
	pid, leave := n.Pid(), w.connect(n, crowd)
	return func() {
		leave()
		if n.Running() && n.Pid() == pid {
			_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil)
			_ = w.reload(short, n) // it may have been stopped
		}
	}
}

// setClock sets the wall clock of a node forth or back, and right again.
func setClock(w *world, r *rand.Rand) (end func()) {
	n := w.any(r)
	step := time.Hour
	if r.IntN(2) == 0 {
		step = -step
	}
	set := func(to time.Duration) {
		if err := os.WriteFile(filepath.Join(n.Dir(), "clock"), []byte(strconv.FormatInt(int64(to), 10)), 0o600); err != nil {
			w.tb.Fatal(err)
		}
	}
	set(step)
	return func() { set(0) }
}
