package clustertest

import (
	"flag"
	"runtime"
	"strconv"
)

// minParallel is small enough for two cores with the race detector.
const minParallel = 4

// RaiseParallelism raises the default of -parallel on machines with few cores. TestMain calls it in
// packages whose tests mostly wait for timeouts.
func RaiseParallelism() {
	_ = flag.Set("test.parallel", strconv.Itoa(max(minParallel, runtime.GOMAXPROCS(0))))
}
