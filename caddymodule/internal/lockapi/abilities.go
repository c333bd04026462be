package lockapi

import (
	"context"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// noteDropped is the warning of a grant that lacks its note.
const noteDropped = "the lock has no note, because the active node runs a release without notes; upgrade it"

// abilities is what the node behind a connection can do. It is zero until the node has been asked.
type abilities struct{ known, pools, notes, why, monitor bool }

// attemptIfAble is like attempt, but first exchanges abilities if the request depends on them.
func (s *session) attemptIfAble(ctx context.Context, r wire.Request, giveUpAt time.Time) (wire.Reply, error) {
	depends := r.Members != nil || r.Note != nil || r.Monitor != 0 || r.Op == wire.OpWho || s.notReady
	if depends {
		if reply, err := s.learnAbilities(ctx, giveUpAt); err != nil {
			return reply, err
		}
	}

	if r.Members != nil && !s.can.pools {
		return wire.Reply{}, newProblem(http.StatusServiceUnavailable, wire.CodeOldPeer, "the active node runs a release without pools; upgrade it")
	}
	if r.Monitor != 0 && !s.can.monitor {
		return wire.Reply{}, refusal(wire.CodeOldPeer)
	}
	if !s.can.notes {
		r.Note = nil
	}
	return s.attempt(ctx, &r, giveUpAt)
}

// learnAbilities exchanges abilities, once for each connection.
func (s *session) learnAbilities(ctx context.Context, giveUpAt time.Time) (wire.Reply, error) {
	if s.can.known {
		return wire.Reply{}, nil
	}
	question := wire.Request{Op: wire.OpCan, Key: []byte(wire.AbilityFacts + " " + wire.AbilityDetails)}
	reply, err := s.attempt(ctx, &question, giveUpAt)
	if err != nil && reply.Code != wire.CodeBadLease {
		return reply, err
	}
	s.can = abilities{
		known: true, pools: reply.Can(wire.AbilityPools), notes: reply.Can(wire.AbilityNote),
		why: reply.Can(wire.AbilityWhy), monitor: reply.Can(wire.AbilityMonitor),
	}
	return reply, nil
}
