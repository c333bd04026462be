package limits

import (
	"bytes"
	"math"
	"os"
	"runtime/metrics"
	"strconv"
	"syscall"
)

// readRlimits returns the memory that Go can use under "ulimit -v" and "ulimit -d". Both count
// mappings, of which Go reserves over a gigabyte that it never uses.
func readRlimits() (found []Memory) {
	statm, _ := os.ReadFile("/proc/self/statm")
	pages := bytes.Fields(statm)
	inUse := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(inUse)
	for _, l := range []struct {
		resource, field int
		source          string
	}{{syscall.RLIMIT_AS, 0, "ulimit -v"}, {syscall.RLIMIT_DATA, 5, "ulimit -d"}} {
		var limit syscall.Rlimit
		if syscall.Getrlimit(l.resource, &limit) != nil || limit.Cur >= math.MaxInt64 || l.field >= len(pages) {
			continue
		}
		mapped, _ := strconv.ParseInt(string(pages[l.field]), 10, 64)
		free := int64(limit.Cur) - mapped*int64(os.Getpagesize())
		found = append(found, Memory{usableMappings(free) + int64(inUse[0].Value.Uint64()), l.source}) //nolint:gosec // far below 2^63
	}
	return found
}

// arenaBytes is the step in which Go reserves addresses for its heap.
//
// Reliance: The heap reserves addresses in steps of 64 MiB. Go ends the process when it gets no more
// addresses. See TestHeapReservesAddressesInStepsOf64MiB.
const arenaBytes = 64 << 20

// usableMappings leaves a third for new threads and for gaps in the heap, because Go never returns
// addresses, and dies when it gets no more.
func usableMappings(free int64) int64 { return max(0, free-arenaBytes) / 3 * 2 }
