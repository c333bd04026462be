package limits

import (
	"os"
	"runtime"
	"sync/atomic"

	"go.uber.org/zap"
)

// ownsProcess reports whether Caddy's command runs this process, and so manages its GOMAXPROCS. A program
// that only embeds Caddy manages its own.
var ownsProcess atomic.Bool

// OwnProcess allows MakeRoomForEventLoop to change this process.
func OwnProcess() { ownsProcess.Store(true) }

// MakeRoomForEventLoop raises GOMAXPROCS from 1 to 2, unless the user has set it. An event loop occupies
// one of Go's processors while it waits, so it needs a second one, but no second core.
//
// GOMAXPROCS is 1 on a machine with one core. It is also 1 in a container with a limit below two CPUs,
// because Caddy rounds the limit down.
func MakeRoomForEventLoop(log *zap.Logger) {
	if runtime.GOOS != "linux" || !ownsProcess.Load() {
		return
	}
	if os.Getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) > 1 {
		return
	}

	runtime.GOMAXPROCS(2)
	log.Info("raised GOMAXPROCS from 1 to 2 for the event loop; set the variable GOMAXPROCS to choose it yourself",
		zap.String("event", "gomaxprocs-raised"))
}
