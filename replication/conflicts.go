package replication

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// conflicts counts the keys that two nodes granted without hearing each other, and bounds how
// many of them are named. All but total is guarded by control.mu.
type conflicts struct {
	total atomic.Uint64
	since lockcore.Instant
	named int
}

// maxConflicts is how many such keys are named in a minute: a long partition can leave one for
// every key there is. All of them are counted.
const maxConflicts = 50

// noteConflicts remembers the conflicts that the grants of a peer have led to. They are reported
// once the peer has also said what was released there: a lock that is void here may have been
// given back at the peer before the key was granted again. It is called with the shard's mutex
// held.
func (n *Node) noteConflicts(l *link, effects []lockcore.Effect) {
	for i := range effects {
		e := &effects[i]
		if e.Kind != lockcore.Conflicted || !n.releases.remembers(e.Lost.Token) {
			continue // Else nothing tells a conflict from a lock that was released in time.
		}
		event := Event{
			Kind: EventConflict, Key: string(e.Key), Token: e.Token,
			LostToken: e.Lost.Token, LostOwner: e.Lost.Owner.Named(),
		}
		if e.Owner != nil {
			event.Owner = e.Owner.Named()
		}
		if len(l.conflicts) < maxReleases {
			l.conflicts = append(l.conflicts, event)
		} else {
			n.conflicts.total.Add(1) // It counts even if the peer's releases would excuse it.
		}
	}
}

// reportConflicts tells operators of the keys that had two holders, now that the grants and
// releases of a peer are there. It is called with control.mu held.
func (n *Node) reportConflicts(l *link) {
	for i := range l.conflicts {
		if e := &l.conflicts[i]; !n.wasReleased(e.LostToken, []byte(e.Key), &e.LostOwner) {
			n.reportConflict(e)
		}
	}
	l.conflicts = nil
}

func (n *Node) reportConflict(e *Event) {
	c := &n.conflicts
	c.total.Add(1)
	n.trail.conflict(e)
	if c.named == 0 || c.since.Add(time.Minute) <= n.now() {
		c.since, c.named = n.now(), 0
	}
	c.named++
	log := n.logger.Load()
	switch {
	case c.named > maxConflicts+1:
		return
	case c.named > maxConflicts:
		log.Warn("more keys had two holders than are named", zap.String("event", "conflicts-left-out"))
		return
	}
	e.Time = n.wall()
	n.hub.tell(*e)
	log.Warn("a key had two holders: two nodes granted it that did not hear each other",
		zap.String("event", "conflict"), zap.String("key", e.Key),
		zap.String("token", wire.FormatToken(e.Token)),
		zap.String("client", e.Owner.Client), zap.String("client_addr", e.Owner.Addr),
		zap.String("lost_token", wire.FormatToken(e.LostToken)),
		zap.String("lost_client", e.LostOwner.Client), zap.String("lost_client_addr", e.LostOwner.Addr))
}
