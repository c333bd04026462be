package quorum

import (
	"cmp"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/role"
)

// peerState is what this node knows about another node.
type peerState struct {
	role.Contact
	addr string
	// link is nil while the peer is not connected. dialErr is the error of the last failed dial, or nil.
	link    *link
	dialErr error
	// refused reports whether the last dial was refused, which shows that the peer's process is gone.
	// rejects reports whether the peer rejected it, and disowns whether that was because it does not list
	// this node.
	refused, rejects, disowns bool

	// These fields come from the peer's last heartbeat. status is zero unless the peer runs quorum
	// replication.
	mode   engine.ModeMessage
	status raftStatus
	doubt  *copies.Doubt

	// lastSynced is when the peer was last seen in sync with this leader.
	lastSynced lockcore.Instant
}

// greeted reports whether a heartbeat has arrived on the current link. Until then, the stored heartbeat
// may be from an earlier process at the peer's address.
func (p *peerState) greeted() bool { return p.link != nil && p.link.greeted }

// claimsActive reports whether the peer's last heartbeat says that it is the active node, in any mode.
func (p *peerState) claimsActive() bool {
	return p.Heartbeat().Role == role.Active || p.Heartbeat().Role == role.HandingOff
}

// alive reports whether a peer was heard within the failure timeout, and has not refused a dial since. p
// may be nil.
func (e *Engine) alive(p *peerState) bool {
	return p != nil && !p.refused && p.Alive(e.now, e.timeout())
}

// present reports whether a peer is alive and has sent a heartbeat on the current link.
func (e *Engine) present(p *peerState) bool { return e.alive(p) && p.greeted() }

// peerAt returns the peer with the address, or nil.
func (e *Engine) peerAt(addr string) *peerState {
	for _, p := range e.peers {
		if p.addr == addr {
			return p
		}
	}
	return nil
}

// peerWithID returns the peer whose last heartbeat had the Raft ID, or nil.
func (e *Engine) peerWithID(node uint64) *peerState {
	for _, p := range e.peers {
		if p.status.Node == node && node != 0 {
			return p
		}
	}
	return nil
}

// listed returns the other nodes of the peers list, by priority.
func (e *Engine) listed() (peers []*peerState) {
	for _, addr := range e.config.Peers {
		if p := e.peerAt(addr); p != nil {
			peers = append(peers, p)
		}
	}
	return peers
}

// byPriority returns all peers, with the unlisted members last.
func (e *Engine) byPriority() []*peerState {
	return slices.SortedStableFunc(slices.Values(e.peers), func(a, b *peerState) int { return e.priority(a.addr) - e.priority(b.addr) })
}

// priority returns a node's place in the peers list. Unlisted nodes come last.
func (e *Engine) priority(addr string) int {
	if i := slices.Index(e.config.Peers, addr); i >= 0 {
		return i
	}
	return len(e.config.Peers)
}

// configureTransport updates the set of peers, and tells the transport to link to them. The peers are the
// nodes of the peers list and the members in the log.
func (e *Engine) configureTransport() {
	addrs := slices.Clone(e.config.Peers)
	if !e.abstains() && len(e.config.Secrets) > 0 {
		addrs = append(addrs, addressesOf(e.raftLog.State().Members)...)
	}
	slices.Sort(addrs)
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == e.config.Advertise })
	var peers []*peerState
	for _, addr := range addrs {
		peers = append(peers, cmp.Or(e.peerAt(addr), &peerState{Contact: role.NewContact(addr, 0, e.log), addr: addr}))
	}
	for _, p := range e.peers {
		if p.link != nil && !slices.Contains(peers, p) {
			p.link.Close(engine.ErrReconfigured)
		}
	}
	e.peers = peers
	e.ConfigureTransport(&e.config, addrs)
}

// evaluatePeers closes links that have been silent for the failure timeout, so that the transport dials
// them again, and logs the peers that have died. It also limits this node's memory for locks to the
// smallest limit of any live peer.
func (e *Engine) evaluatePeers() {
	var smallest int64
	for _, p := range e.peers {
		if l := p.link; l != nil && p.Silent(e.now, e.timeout()) {
			e.dropLink(p)
			l.Close(engine.ErrSilent)
		}
		if limit := p.status.Memory; e.alive(p) && limit > 0 && (smallest == 0 || limit < smallest) {
			smallest = limit
		}
		if p.Known() && !e.alive(p) {
			e.declareDead(p)
		}
	}
	e.Ledger.Memory.SetStandbyLimit(smallest)
}

func (e *Engine) declareDead(p *peerState) {
	p.DeclareDead(p.rejects)
	if !slices.ContainsFunc(e.peers, e.alive) {
		e.log.Alone(e.config.Advertise)
	}
	if p.addr == e.view.active {
		p.DiedActive(e.now)
	}
}
