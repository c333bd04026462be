package requestlock

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// abortPatience is how long a handler may take to return after an abort. After that it must be
// blocked on a caller that neither reads nor sends, so its connection is cut.
const abortPatience = 100 * time.Millisecond

// response is the writer of a visit. It lets nothing through once the visit has been aborted.
type response struct {
	http.ResponseWriter
	// outlastCaller hides failed writes, so that the handler reads its back end's whole answer.
	outlastCaller bool

	// mu guards the fields below.
	mu      sync.Mutex
	cancels []context.CancelFunc
	aborted error
	// started is set by the first byte or final status, and finished when the handler has returned.
	started, finished bool
}

// Unwrap serves [http.ResponseController].
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// begin returns an error if nothing more may be sent. final reports whether the answer starts.
func (w *response) begin(final bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.started = w.started || final && w.aborted == nil
	return w.aborted
}

func (w *response) WriteHeader(status int) {
	if w.begin(status >= http.StatusOK || status == http.StatusSwitchingProtocols) == nil {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *response) Write(p []byte) (int, error) {
	if err := w.begin(true); err != nil {
		return 0, err
	}
	if n, err := w.ResponseWriter.Write(p); !w.outlastCaller {
		return n, err
	}
	return len(p), nil
}

// FlushError serves [http.ResponseController].
func (w *response) FlushError() error {
	if err := w.begin(true); err != nil {
		return err
	}
	if err := http.NewResponseController(w.ResponseWriter).Flush(); !w.outlastCaller {
		return err
	}
	return nil
}

// onAbort makes abort call cancel.
func (w *response) onAbort(cancel context.CancelFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cancels = append(w.cancels, cancel)
	if w.aborted != nil {
		cancel()
	}
}

// abort cancels the handler, unless it has returned. The contexts do not get the cause, because
// reverse_proxy would count it as a failure of its back end.
func (w *response) abort(cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.aborted != nil || w.finished {
		return
	}
	w.aborted = cause
	for _, cancel := range w.cancels {
		cancel()
	}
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
		_ = http.NewResponseController(innermost(w.ResponseWriter)).SetWriteDeadline(past)
	}
}

func innermost(w http.ResponseWriter) http.ResponseWriter {
	if wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok {
		return innermost(wrapper.Unwrap())
	}
	return w
}

// finish records that the handler has returned.
func (w *response) finish() (started bool, aborted error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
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
