package priority

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/role"
)

// transitionLog measures the RoleTransitions.
type transitionLog struct {
	counts engine.RoleTransitions
	// since is the time of the last promotion, demotion or start.
	since time.Time
	// handoffAt is the start of this node's current handoff, or 0.
	handoffAt lockcore.Instant
	offeredAt lockcore.Instant
	// predecessor is the node that this one last followed. predecessorInfo is a copy, because the
	// role machine forgets a dead node that is no longer listed.
	predecessor     string
	predecessorInfo role.PeerInfo
}

func (t *transitionLog) notePredecessor(m *role.Machine) {
	if info := m.PeerInfo(t.predecessor); info.Heard != 0 {
		t.predecessorInfo = info
	}
}

func (t *transitionLog) failHandoff() {
	if t.handoffAt != 0 {
		t.counts.FailedHandoffs++
		t.handoffAt = 0
	}
}

// countTransition updates the counts after an output has been applied.
func (c *Controller) countTransition(o *role.Output) {
	switch t := &c.transitions; o.Kind {
	case role.Freeze:
		if c.machine.Role() == role.HandingOff {
			t.handoffAt = c.Env.Now()
		}
	case role.Redirect:
		t.predecessor, t.predecessorInfo = o.Peer, role.PeerInfo{}
		if t.handoffAt != 0 {
			t.counts.Handoffs.Add(c.Env.Now().Since(t.handoffAt))
			t.handoffAt = 0
		}
	case role.Thaw, role.BumpGeneration:
		t.failHandoff()
	case role.Demote:
		t.since = c.Env.Wall()
		if o.Rival {
			t.failHandoff()
		}
	case role.Promote:
		t.failHandoff()
		if o.Planned {
			t.counts.Takeovers.Add(c.Env.Now().Since(t.offeredAt))
		} else if t.predecessor != "" {
			t.counts.Failovers.Add(c.Env.Now().Since(t.predecessorInfo.Heard))
			t.counts.Unreceived = logship.Missing(c.Sender.Base(), t.predecessorInfo.Position)
		}
		t.since, t.predecessor = c.Env.Wall(), ""
	}
}
