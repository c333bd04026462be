package replication

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/role"
)

// Moves counts how the active role has come to a node and left it since the node was
// made.
type Moves struct {
	// Handoffs are those in which this node gave the role away. They last from when it
	// stopped deciding until it heard that its successor decides.
	Handoffs Durations
	// FailedHandoffs are those after which this node went on, or that nobody else is
	// known to have profited from.
	FailedHandoffs uint64
	// Takeovers are handoffs to this node. They last from the offer until it decided.
	Takeovers Durations
	// Failovers are those in which this node became active because the one that it
	// followed was lost. They last from that one's last sign of life until this one
	// decided.
	Failovers Durations
	// Unreceived is how many entries of its log the node that was lost had announced
	// and nobody had received, at the last failover to this node. What it decided after
	// its last heartbeat is not known, and not counted.
	Unreceived uint64
}

// Durations counts what takes a while.
type Durations struct {
	Count uint64
	// Total is how long all of them took together.
	Total time.Duration
}

func (d *Durations) add(took time.Duration) {
	d.Count++
	d.Total += took
}

// moves is what is noted on the way to a node's Moves. It is guarded by control.mu.
type moves struct {
	counts Moves
	// since is when the node became active, or ceased to be, or began to listen.
	since time.Time
	// handing is when the node stopped deciding in order to hand off; 0 if it did not.
	handing lockcore.Instant
	// offered is when the node was last offered the role.
	offered lockcore.Instant
	// followed is the active node that this one has followed since it was last active
	// itself; empty for none.
	followed string
	// lost is what was last known of it before the present input: the machine forgets a node
	// that is lost and on no list.
	lost role.PeerInfo
}

func (v *moves) remember(followed role.PeerInfo) {
	if followed.Heard != 0 {
		v.lost = followed
	}
}

// noteMove notes what an output of the machine, which has been carried out, means for
// where the active role is.
func (n *Node) noteMove(o *role.Output) {
	v := &n.control.moves
	switch o.Kind {
	case role.Freeze:
		if n.control.machine.Role() == role.HandingOff {
			v.handing = n.now()
		}
	case role.Redirect:
		v.followed, v.lost = o.Peer, role.PeerInfo{}
		if v.handing != 0 {
			v.counts.Handoffs.add(n.now().Since(v.handing))
			v.handing = 0
		}
	case role.Thaw, role.BumpGeneration:
		v.endHandoff()
	case role.Demote:
		v.since = n.wall()
		if o.Rival {
			v.endHandoff()
		}
	case role.Promote:
		v.since = n.wall()
		v.endHandoff()
		n.notePromotion(o.Planned)
	}
}

// endHandoff is for one that has come to nothing, if there is one.
func (v *moves) endHandoff() {
	if v.handing != 0 {
		v.counts.FailedHandoffs++
		v.handing = 0
	}
}

func (n *Node) notePromotion(planned bool) {
	v := &n.control.moves
	switch {
	case planned:
		v.counts.Takeovers.add(n.now().Since(v.offered))
	case v.followed != "":
		v.counts.Failovers.add(n.now().Since(v.lost.Heard))
		v.counts.Unreceived = missing(n.control.base, v.lost.Position)
	}
	v.followed = ""
}
