package lockapi

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// wasRemoved reports whether an operator, and no access rule, has caused the refusal of an acquire. The
// answer only improves the problem, so there is one attempt.
func (s *session) wasRemoved(ctx context.Context, refusal *wire.Reply, q *request) bool {
	if refusal.Code != wire.CodeDenied || refusal.Op != wire.OpAcquire || q.wait <= 0 {
		return false
	}

	giveUpAt := time.Now().Add(patience)
	reply, err := s.attempt(ctx, &wire.Request{Op: wire.OpCan, Key: []byte(wire.AbilityFacts)}, giveUpAt)
	if err != nil || !reply.Can(wire.AbilityWhy) {
		return false
	}
	reply, err = s.attempt(ctx, &wire.Request{Op: wire.OpQuery, Why: true, Key: []byte(q.key)}, giveUpAt)
	return err == nil && reply.Removed
}
