package replication

import (
	"errors"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// AwaitIdle fails the test unless the node soon passes CheckIdle. It is exported for the tests
// outside the package.
func AwaitIdle(tb testing.TB, n *Node) {
	tb.Helper()
	for end := time.Now().Add(patience); !tb.Failed(); time.Sleep(time.Millisecond) {
		err := n.CheckIdle()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			tb.Error(err)
		}
	}
}

// newCheckedNode returns a node, and a check to call after its end. The check goes further than
// CheckIdle can: it finds the timers of closed connections, and it clears the tables to see that
// they give all quota and memory back.
func newCheckedNode(tb testing.TB, world World) (n *Node, check func()) {
	var timers sync.Map // The values are the callbacks.
	afterFunc := world.AfterFunc
	world.AfterFunc = func(d time.Duration, f func()) Timer {
		timer := afterFunc(d, f)
		timers.Store(timer, f)
		return timer
	}
	n = NewNodeIn(world)
	return n, func() {
		AwaitIdle(tb, n)
		for timer, f := range timers.Range {
			callback := runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
			// The log budget has no end. Its timer runs until it has forgotten all clients.
			if timer.(Timer).Stop() && !strings.Contains(callback, "/logline.") {
				tb.Errorf("no-leak: the timer for %s runs after the end of the node", callback)
			}
		}
		n.clearTables()
		if err := errors.Join(n.Check(), leaked("bytes of memory", int(n.Memory().Taken))); err != nil {
			tb.Errorf("with empty tables: %v", err)
		}
	}
}
