package routing

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// timedWriter fails after its deadline, as a connection does.
type timedWriter struct {
	http.ResponseWriter
	deadline time.Time
}

func (w *timedWriter) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func (w *timedWriter) Write(p []byte) (int, error) {
	if !w.deadline.IsZero() && time.Now().After(w.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return w.ResponseWriter.Write(p)
}

func TestWriteTimeoutsRunOnlyAfterTheWait(t *testing.T) {
	t.Parallel()
	const timeout = 10 * time.Second
	for name, c := range map[string]struct {
		write, idle time.Duration
		minRate     int64
	}{
		"write":          {write: timeout, idle: time.Minute},
		"a minimum rate": {idle: timeout, minRate: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				connection := &timedWriter{ResponseWriter: httptest.NewRecorder()}
				w := &caddyhttp.IdleTimeoutWriter{
					ResponseWriterWrapper: &caddyhttp.ResponseWriterWrapper{ResponseWriter: connection},
					Ctrl:                  http.NewResponseController(connection),
					Deadline:              caddyhttp.IdleDeadline{Start: time.Now(), Timeout: c.idle, MinRate: c.minRate},
				}
				if c.write > 0 {
					connection.deadline = time.Now().Add(c.write)
					w.Deadline.HardDeadline = connection.deadline
				}
				ctx := context.WithValue(t.Context(), caddyhttp.ServerCtxKey, &caddyhttp.Server{WriteTimeout: caddy.Duration(c.write)})
				r := httptest.NewRequestWithContext(caddyhttp.ContextWithIdleTimeouts(ctx, nil, w), http.MethodPost, "/", nil)

				resume := PauseWriteTimeouts(w, r)
				time.Sleep(time.Hour)
				if !connection.deadline.IsZero() {
					t.Error("the connection has a deadline during the wait")
				}
				resume()

				time.Sleep(timeout - time.Second)
				if _, err := w.Write([]byte("granted")); err != nil {
					t.Errorf("a write within the timeout failed: %v", err)
				}
				time.Sleep(2 * time.Second)
				if _, err := w.Write([]byte("late")); err == nil {
					t.Error("a write after the timeout succeeded")
				}
			})
		})
	}
}
