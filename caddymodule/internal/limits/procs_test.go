package limits

import (
	"runtime"
	"testing"

	"go.uber.org/zap"
)

func TestProgramThatEmbedsCaddyKeepsOneProcessor(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	MakeRoomForEventLoop(zap.NewNop())
	if got := runtime.GOMAXPROCS(0); got != 1 {
		t.Errorf("got GOMAXPROCS %d, want 1", got)
	}
}
