package engine

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// refusal describes a refused peer in the status.
const refusal = "it runs release 0.3 or earlier, so this node refuses it and does not take over; stop all nodes, and upgrade them together"

// Admit judges a peer by the first heartbeat on its link, and returns false if the engine must ignore the
// frame. A peer of release 0.3 or earlier would misread this node's locks. The engine hears nothing from it,
// so the two exchange no locks, no votes and no active role.
//
// The link stays open, because only this node's heartbeats keep an old standby from taking over.
func (a *Agreement) Admit(p *PeerAgreement, frame []byte) bool {
	if p.judged || oplog.Kind(frame[0]) != oplog.Control {
		return !a.refused[p.Addr]
	}

	var msg struct {
		role.Message
		Abilities
	}
	p.judged = oplog.ReadControl(frame[1:], &msg) == nil && msg.Heartbeat != nil
	switch {
	case !p.judged:
	case msg.SkipsFacts:
		delete(a.refused, p.Addr)
	default:
		a.refused[p.Addr] = true
		a.env.Log().Error("refusing a peer whose release is too old: stop all nodes, and upgrade them together",
			zap.String("event", "copy-withheld"), zap.String("peer", p.Addr))
	}
	return !a.refused[p.Addr]
}

// RefusesPeer reports whether this node has refused a peer that has not returned with a later release. That peer
// may have locks that this node lacks, also after it has crashed.
func (a *Agreement) RefusesPeer() bool { return len(a.refused) > 0 }
