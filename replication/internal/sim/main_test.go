package sim

import (
	"runtime/debug"
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	// The simulator has a small heap and makes much garbage, so the default wastes time on collections.
	debug.SetGCPercent(400)
	leaks.Main(m)
}
