package requestlock

import (
	"net/http"
	"time"
)

// lingering is the part of a response that lets its handlers outlast the caller. Many back ends work on
// when their connection closes, so only their answer shows that the slot is free.
type lingering struct {
	// linger is the longest that the handlers go on. untilEnd applies that to a stream too, and hides
	// failed writes. Only the request's goroutine sets them.
	linger   time.Duration
	untilEnd bool

	callerLeft bool
	timer      *time.Timer
}

// hideDeadline keeps a gRPC server from answering at the caller's deadline. That answer would free the slot while
// the server's handler works on. The caller's own library still ends the call on time.
func hideDeadline(r *http.Request) { delete(r.Header, "Grpc-Timeout") }

// allowLingering applies the settings of a limiter that the request has passed.
func (w *response) allowLingering(l *Limiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.linger = max(w.linger, l.Linger)
	w.untilEnd = w.untilEnd || l.HoldUntilAnswered
}

func (w *response) noteCallerLeft() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.callerLeft = true
	w.reviewLingering()
}

// reviewLingering cancels the handlers of a caller that has left, now or later. The caller holds mu.
func (w *response) reviewLingering() {
	switch {
	case !w.callerLeft:
	case w.finished, w.linger == 0, w.isStream && !w.untilEnd:
		w.cancel()
		if w.timer != nil {
			w.timer.Stop()
		}
	case w.timer == nil:
		w.timer = time.AfterFunc(w.linger, w.cancel)
	}
}

// cancelIfCallerLeft is for moments at which no back end can be working on the request.
func (v *visit) cancelIfCallerLeft() {
	if v.caller.Err() != nil {
		v.response.cancel()
	}
}

// EndWithCaller makes the context of r end when its caller leaves, even behind a lock directive. It is
// for handlers that stop their work at once.
func EndWithCaller(r *http.Request) {
	v := visitOf(r)
	if v == nil {
		return
	}

	v.response.mu.Lock()
	defer v.response.mu.Unlock()
	v.response.linger = 0
	v.response.reviewLingering()
}
