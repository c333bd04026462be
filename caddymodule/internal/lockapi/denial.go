package lockapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// explainDenial asks the node why it has denied an acquire, and adds the cause to the error. The answer only
// improves the problem, so there is one attempt.
func (s *session) explainDenial(ctx context.Context, denial error, q *request) error {
	reply, err := s.attempt(ctx, &wire.Request{Op: wire.OpQuery, Why: true, Key: []byte(q.key)}, time.Now().Add(patience))
	if err != nil {
		return denial
	}
	if reply.Removed && q.wait > 0 {
		return newProblem(http.StatusForbidden, wire.CodeDenied, "an operator has removed the request from the queue")
	}
	if p, ok := errors.AsType[*problem](denial); ok && string(reply.Text) == wire.TextSharedOnly {
		p.Detail += "; it has only the right acquire_shared, so pass shared, or the limit that a rule fixes"
	}
	return denial
}
