package eventloop

import (
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// restOnce calls prepare and then Rest in a socket's first turn, and returns the time until its second.
// The socket stays readable.
func restOnce(t *testing.T, prepare func(l *loop)) (rested time.Duration) {
	here, there := movedPair(t)
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	_ = here.SetReadDeadline(time.Now().Add(patience))
	var began time.Time
	here.Serve(func() (more bool) {
		if !began.IsZero() {
			rested = time.Since(began)
			return false
		}
		prepare(here.(*fdConn).caller)
		began = time.Now()
		here.Rest()
		return true
	})
	if rested == 0 {
		t.Fatal("the rest never ended")
	}
	return rested
}

func TestRestDelaysTheNextTurn(t *testing.T) {
	// A change of runner ends a rest early, so one full rest is enough.
	poll.Until(t, "a rest lasts its full time", func() bool { return restOnce(t, func(*loop) {}) >= RestTime })
}

// By the time the callback rests, the loop has a new runner that is blocked in epoll.
func TestRestOfSlowCallbackEnds(t *testing.T) {
	restOnce(t, func(l *loop) {
		for slow := l.runner.Load(); l.runner.Load() == slow || !loops.idle.Load(); {
			runtime.Gosched()
		}
	})
}
