package replication

import (
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/replication/stream"
)

// Status is what a node is to its cluster.
type Status struct {
	// Role is the node's; empty before its start and after its end.
	Role role.Role
	// Since is when it became active, or ceased to be, or was started.
	Since time.Time
	// Generation is the greatest one that it has had or followed.
	Generation uint64
	// Active is the address of the active node as far as is known; empty for none.
	Active string
	// Position is how far its copy has got.
	Position stream.Position
	// Synced are the standbys that have all they need, in the order of the peers.
	Synced []string
	// Linked are the peers that there is a link to, in the order of the peers.
	Linked []string
	// Peers are all nodes of the cluster, this one among them, in the order of the
	// peers; none if the node is alone.
	Peers []Peer
	// IsCopy: the node is not the one that decides. Of the acquires that wait it knows those that
	// another node can go on with: their clients have named themselves, and tagged them.
	IsCopy bool
	// Waiting is how many acquires wait at the active node, if this is another one and was told,
	// which takes a second or two; else nil.
	Waiting *int
	// StorageError is why the storage could not be written when that was last tried; empty if it
	// could. While it lasts, the locks are lost when the node stops as the last one.
	StorageError string
	// Moves are there after the end, too.
	Moves Moves
}

// Peer is a node of a cluster as one of them sees it.
type Peer struct {
	Address string
	// This: it is the node whose status this is.
	This bool
	// Role is what it last said that it is; empty while it is not heard.
	Role role.Role
	// Linked: there is a link to it. A node has none to itself.
	Linked bool
	// Synced: it has all locks, but for what was decided this moment.
	Synced bool
	// Measured: it is a standby, and this node knows how far its copy has got. The
	// active node knows it of all that are linked, a standby of itself. Missing is how
	// many entries of the active node's log it lacks, and Behind how old its copy is
	// for that reason, at most.
	Measured bool
	Missing  uint64
	Behind   time.Duration
	// HeldOff is for how long yet it does not get the active role back, because an operator has
	// said so.
	HeldOff time.Duration
	// Trouble is what an operator should look at, such as why there is no link, as a
	// sentence; empty for nothing.
	Trouble string
	// Differs: it is linked, and has another secret than this node, or other settings that clients
	// would notice. Trouble says which.
	Differs bool
}

// Status returns the status of this moment.
func (n *Node) Status() Status {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine == nil {
		return Status{Moves: c.moves.counts}
	}
	s := Status{
		Role: c.machine.Role(), Since: c.moves.since, Generation: c.machine.Generation(),
		Active: c.machine.Following(), Position: stream.PositionOf(n.position()), Moves: c.moves.counts,
		IsCopy: c.clustered() && !c.reigns,
	}
	if failure := n.storageError.Load(); failure != nil {
		s.StorageError = (*failure).Error()
	}
	if c.reigns {
		s.Active = c.cluster.Advertise
	}
	if !c.clustered() {
		return s
	}
	if s.IsCopy {
		s.Waiting = c.machine.PeerInfo(s.Active).Waiting
	}
	for _, addr := range c.cluster.Peers {
		p := n.peerStatus(addr)
		s.Peers = append(s.Peers, p)
		if p.Linked {
			s.Linked = append(s.Linked, addr)
		}
		if c.reigns && p.Linked && p.Synced {
			s.Synced = append(s.Synced, addr)
		}
	}
	return s
}

// peerStatus returns the status of a node on the list. It is called with control.mu
// held.
func (n *Node) peerStatus(addr string) Peer {
	c := &n.control
	known := c.machine.PeerInfo(addr)
	p := Peer{
		Address: addr, This: addr == c.cluster.Advertise, Role: known.Role, HeldOff: known.HeldOff, Trouble: known.Trouble,
	}
	l := c.links[addr]
	p.Linked = l != nil
	if p.Linked && l.secretDiffers {
		p.Trouble = secretDiffers
	}
	if failure := c.failures[addr]; failure != nil && !p.Linked {
		p.Trouble = failure.Error()
	}
	if p.Trouble == "" {
		p.Trouble = n.copyTrouble(addr)
	}
	if p.Linked {
		settings := n.settingsTrouble(l)
		p.Differs = l.secretDiffers || settings != ""
		p.Trouble = joined(p.Trouble, settings)
	}
	switch {
	case c.reigns && p.This:
		p.Synced = true
	case c.reigns && p.Linked && l.standby != nil:
		n.measureStandby(&p, l.standby)
	case !c.reigns && c.machine.Following() != "":
		n.measureFollower(&p, known.Position)
	}
	return p
}

// joined returns the sentences that are not empty as one.
func joined(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), "; ")
}

// measureStandby is for one that this node sends a copy to.
func (n *Node) measureStandby(p *Peer, s *standby) {
	p.Synced, p.Measured = s.synced, true
	p.Missing = n.log.Last() - s.acked
	if !s.synced || p.Missing > 0 {
		p.Behind = n.now().Since(s.lag.whole)
	}
}

// measureFollower is for this node while it is a standby, and for what others say of
// themselves then.
func (n *Node) measureFollower(p *Peer, position oplog.Position) {
	r := &n.control.copy
	if p.This {
		position = r.position
		p.Measured = r.begun
	}
	p.Synced = p.Role != "" && position.SyncingGeneration == 0 && position.Generation == n.control.machine.Generation()
	if !p.Measured {
		return
	}
	p.Missing = missing(oplog.Position{Index: r.number, LogID: r.reign}, n.announced())
	if !p.Synced || p.Missing > 0 {
		p.Behind = n.now().Since(r.lag.whole)
	}
}

// announced is how far the log of the active node went by its last heartbeat.
func (n *Node) announced() oplog.Position {
	return n.control.machine.PeerInfo(n.control.machine.Following()).Position
}

// measureOwnLag is called now and then while the node may be a standby, with control.mu
// held.
func (n *Node) measureOwnLag() {
	if r := &n.control.copy; !n.control.reigns && r.complete() {
		r.lag.measure(n.now(), r.number, n.announced().Index)
	}
}
