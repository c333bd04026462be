package requestlock

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// abortPatience is how long a handler may take to return after an abort. After that it must be
// blocked on a caller that neither reads nor sends, so its connection is cut.
const abortPatience = 100 * time.Millisecond

// response is the writer of a visit, and decides when its handlers are cancelled. It lets nothing
// through once the visit has been aborted.
type response struct {
	http.ResponseWriter
	// cancel ends the context of the handlers, and with it every wait for a lock.
	cancel context.CancelFunc
	isHead bool
	// delaysEnd keeps the last byte of an answer in end until the locks are released. Otherwise the
	// caller's next request could arrive before that, and be refused.
	delaysEnd bool
	end       []byte
	// attempt is the latest one under the lock of an upstream, or nil.
	attempt atomic.Pointer[attempt]

	// mu guards the fields below.
	mu      sync.Mutex
	aborted error
	// started is set by the first byte or final status, and finished when the handler has returned.
	started, finished bool
	// isStream is set if the answer has started without a length. Otherwise unsent is its rest.
	isStream bool
	unsent   int64
	lingering
}

// Unwrap serves [http.ResponseController].
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// send accounts for a status or for bytes of the body. It reports whether they complete the answer,
// and returns an error if nothing more may be sent.
func (w *response) send(status, bytes int) (complete bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.aborted != nil || status < http.StatusOK && status != http.StatusSwitchingProtocols {
		return false, w.aborted
	}

	if !w.started {
		w.start(status)
	}
	w.unsent -= int64(bytes)
	return !w.isStream && w.unsent == 0, nil
}

// start reads the length of the answer. The caller holds mu.
func (w *response) start(status int) {
	w.started = true
	if w.isHead || status == http.StatusNoContent || status == http.StatusNotModified {
		return
	}

	length, err := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64)
	w.unsent = length
	w.isStream = err != nil || status == http.StatusSwitchingProtocols
	w.reviewLingering()
}

func (w *response) hasStream() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isStream
}

func (w *response) WriteHeader(status int) {
	w.attempt.Load().reportAnswer() // A stream may last for hours.
	if _, err := w.send(status, 0); err == nil {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *response) Write(p []byte) (int, error) {
	complete, err := w.send(http.StatusOK, len(p))
	if err != nil {
		return 0, err
	}

	now := p
	if len(p) > 0 {
		w.writeEnd() // in case the length was wrong
		if complete && w.delaysEnd {
			now, w.end = p[:len(p)-1], []byte{p[len(p)-1]}
		}
	}
	if n, err := w.ResponseWriter.Write(now); err != nil && !w.untilEnd {
		return n, err
	}
	return len(p), nil
}

// writeEnd writes what delaysEnd has kept back.
func (w *response) writeEnd() {
	if w.end != nil {
		// Only a caller that has left can miss it.
		_, _ = w.ResponseWriter.Write(w.end) // #nosec G705 -- the next handler wrote this byte
		w.end = nil
	}
}

// FlushError serves [http.ResponseController].
func (w *response) FlushError() error {
	complete, err := w.send(http.StatusOK, 0)
	if err != nil || complete && w.delaysEnd {
		return err
	}
	if err := http.NewResponseController(w.ResponseWriter).Flush(); !w.untilEnd {
		return err
	}
	return nil
}

// abort cancels the handler, unless it has returned. The context does not get the cause, because
// reverse_proxy would count it as a failure of its back end.
func (w *response) abort(cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.aborted != nil || w.finished {
		return
	}
	w.aborted = cause
	w.cancel()
	time.AfterFunc(abortPatience, w.cut)
}

// cut interrupts reads from the caller, and writes if the answer has started. That also ends a
// WebSocket.
func (w *response) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return
	}
	past := time.Unix(1, 0)
	_ = http.NewResponseController(w.ResponseWriter).SetReadDeadline(past)
	if w.started {
		// Only the handler's goroutine may set the write deadline of Caddy's wrappers.
		_ = http.NewResponseController(routing.Innermost(w.ResponseWriter)).SetWriteDeadline(past)
	}
}

// finish records that the handler has returned.
func (w *response) finish() (started bool, aborted error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	w.reviewLingering()
	return w.started, w.aborted
}

// reset prepares for an error in place of the aborted answer, whose headers may be set already.
func (w *response) reset(r *http.Request) {
	for _, name := range []string{"Content-Length", "Content-Encoding", "Content-Type", "Trailer"} {
		w.Header().Del(name)
	}
	if r.ProtoMajor == 1 {
		w.Header().Set("Connection", "close") // cut may have made the connection unusable
	}
}
