package lockapi

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/caddylock/caddylock/internal/jobs"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func parseMonitor(text string) (wire.Monitor, error) {
	interval, err := parseDuration(text)
	if err == nil && interval < time.Second {
		return 0, errors.New("write at least 1s, such as 26h")
	}
	return wire.MonitorEvery(interval), err
}

// declareJob runs after a grant, and returns its warning or "". It tries only once, because the lease is running.
func (s *session) declareJob(ctx context.Context, q *request) (warning string) {
	declaration := wire.Request{Op: wire.OpQuery, Key: []byte(q.key), Monitor: q.monitor}
	_, err := s.attempt(ctx, &declaration, time.Now().Add(jobs.Patience(q.lease)))
	refused, isRefusal := errors.AsType[*problem](err)
	if err != nil && !isRefusal {
		s.close()
		return "no node has confirmed monitor, so the job may not be monitored: " + err.Error()
	}

	s.timeout.Reset(patience) // The connection may serve another request.
	if isRefusal {
		return "monitor has no effect, because " + cmp.Or(jobs.Reason(refused.Code), refused.Detail)
	}
	return ""
}
