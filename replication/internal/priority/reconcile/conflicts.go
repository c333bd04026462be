package reconcile

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/events"
)

// MaxConflictLines bounds the conflicts logged per minute, because a long partition can leave one
// for every key. All of them are counted and audited.
const MaxConflictLines = 50

// Conflicts returns the number of keys that have had two holders.
func (r *Reconciler) Conflicts() uint64 { return r.conflicts.Load() }

// noteConflicts collects the conflicts of a merge for ReportConflicts.
func (r *Reconciler) noteConflicts(p *Peer, effects []lockcore.Effect) {
	for i := range effects {
		e := &effects[i]
		// Without its tombstone, a lock that was released in time would look like a conflict.
		if e.Kind != lockcore.Conflicted || p.Kind == engine.Unanswered || !r.tombstones.covers(e.Lost.Token) {
			continue
		}
		if len(p.conflicts) >= maxTombstones {
			r.conflicts.Add(1)
			continue
		}
		conflict := events.Event{Kind: events.Conflict, Key: string(e.Key), Token: e.Token, LostToken: e.Lost.Token, LostOwner: e.Lost.Owner.Named()}
		if e.Owner != nil {
			conflict.Owner = e.Owner.Named()
		}
		p.conflicts = append(p.conflicts, conflict)
	}
}

// ReportConflicts reports the keys that had two holders. Call it once the peer's tombstones have
// arrived, or cannot arrive any more.
func (r *Reconciler) ReportConflicts(p *Peer) {
	for _, e := range p.conflicts {
		if !r.wasReleased(e.LostToken, []byte(e.Key), &e.LostOwner) {
			r.reportConflict(e)
		}
	}
	p.conflicts, p.previewed = nil, nil
}

func (r *Reconciler) reportConflict(e events.Event) {
	r.conflicts.Add(1)
	r.trail.RecordConflict(e)
	switch line := r.conflictLines.Count(time.Duration(r.env.Now()), ""); {
	case line <= MaxConflictLines:
		r.hub.Publish(e)
		r.env.Log().Warn("a key had two holders: two nodes granted it while they could not reach each other",
			zap.String("event", "conflict"), zap.String("key", e.Key),
			zap.String("token", wire.FormatToken(e.Token)), zap.String("client", e.Owner.Client), zap.String("client_addr", e.Owner.Addr),
			zap.String("lost_token", wire.FormatToken(e.LostToken)), zap.String("lost_client", e.LostOwner.Client), zap.String("lost_client_addr", e.LostOwner.Addr),
			logline.ClientName(e.Owner.Client), logline.ClientNameAs("lost_client_name", e.LostOwner.Client))
	case line == MaxConflictLines+1:
		r.env.Log().Warn("more keys had two holders: not logging them for a minute", zap.String("event", "conflicts-left-out"))
	}
}
