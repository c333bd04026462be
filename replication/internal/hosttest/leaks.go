package hosttest

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/test/poll"
)

// awaitIdle fails the test unless the node soon passes CheckIdle.
func awaitIdle(tb testing.TB, n *replication.Node) {
	tb.Helper()
	if tb.Failed() {
		return
	}
	if err := poll.Within(context.Background(), poll.Timeout, n.CheckIdle); err != nil {
		tb.Error(err)
	}
}

// newCheckedNode returns a node and a check to call after it has stopped. In addition to CheckIdle,
// the check finds timers of closed connections and verifies that clearing the tables frees all
// quota and memory.
func newCheckedNode(tb testing.TB, world replication.World) (n *replication.Node, check func()) {
	var timers sync.Map // The values are the callbacks.
	afterFunc := world.Runtime.AfterFunc
	world.Runtime.AfterFunc = func(d time.Duration, f func()) env.Timer {
		timer := afterFunc(d, f)
		timers.Store(timer, f)
		return timer
	}
	n = replication.NewNodeIn(world)
	return n, func() {
		awaitIdle(tb, n)
		for timer, f := range timers.Range {
			callback := runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
			// The log budget is never closed. Its timer runs until it has forgotten all clients.
			if timer.(env.Timer).Stop() && !strings.Contains(callback, "/logline.") {
				tb.Errorf("no-leak: the timer for %s is still running after the node stopped", callback)
			}
		}
		n.Parts().Shards.Clear()
		if err := errors.Join(n.Check(), env.CheckNone("bytes of memory", int(n.Memory().Taken))); err != nil {
			tb.Errorf("with empty tables: %v", err)
		}
	}
}
