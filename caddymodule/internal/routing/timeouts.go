package routing

import (
	"net/http"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// PauseWriteTimeouts keeps a wait from using up the time that the server allows for an answer. A key
// would otherwise be granted to a caller to whom nothing can be written any more.
func PauseWriteTimeouts(w http.ResponseWriter, r *http.Request) (resume func()) {
	began := time.Now()
	timeout := time.Duration(ServerOf(r).WriteTimeout)
	connection := http.NewResponseController(Innermost(w))
	if timeout > 0 {
		_ = connection.SetWriteDeadline(time.Time{}) // If this is not supported, there is no deadline.
	}

	return func() {
		var deadline time.Time
		if timeout > 0 {
			deadline = time.Now().Add(timeout)
			_ = connection.SetWriteDeadline(deadline)
		}
		if _, writer := caddyhttp.IdleTimeoutsFromContext(r.Context()); writer != nil {
			writer.Deadline.Start = writer.Deadline.Start.Add(time.Since(began))
			writer.Deadline.HardDeadline = deadline
		}
	}
}

// Innermost returns the writer that all others wrap.
func Innermost(w http.ResponseWriter) http.ResponseWriter {
	if wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok {
		return Innermost(wrapper.Unwrap())
	}
	return w
}
