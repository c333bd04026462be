package role

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// PeerInfo describes a node of the cluster for status reports.
type PeerInfo struct {
	// Role is the role that the node last announced. It is empty unless the node is live.
	Role Role
	// Position is the log position that the node last announced, even if it is no longer live.
	Position oplog.Position
	// Heard is the time of the last contact.
	Heard lockcore.Instant
	// Waiting is the number of waiters. It is nil unless the node is active and reports it.
	Waiting *int
	// HeldOff is the node's remaining hold-off.
	HeldOff time.Duration
	// Trouble describes a problem for the operator, or is empty.
	Trouble string
	// Stopping reports whether a peer last announced a planned stop, even if it is no longer live.
	Stopping bool
}

// PeerInfo describes a peer or this node. It returns the zero value for any other address.
func (m *Machine) PeerInfo(addr string) PeerInfo {
	if addr == m.cfg.Self {
		return PeerInfo{
			Role: m.role, Position: m.at.Copy, Heard: m.at.Now, HeldOff: m.holdOffs.Left(addr, m.at.Now), Trouble: SelfCheckTrouble(m.unreachable),
		}
	}
	p := m.peer(addr)
	if p == nil {
		return PeerInfo{}
	}
	info := PeerInfo{Heard: p.silentSince, HeldOff: m.holdOffs.Left(addr, m.at.Now)}
	if p.last != nil {
		info.Position = p.last.Position
		info.Stopping = p.last.Stopping
	}
	if m.live(p) {
		info.Role, info.Waiting = p.last.Role, p.last.Waiting
		info.Trouble = p.Trouble()
	}
	return info
}

// Live reports whether the address belongs to a live peer.
func (m *Machine) Live(addr string) bool {
	p := m.peer(addr)
	return p != nil && m.live(p)
}

// MayRun reports whether the peer has been heard, and is not known to have stopped since.
func (m *Machine) MayRun(addr string) bool {
	p := m.peer(addr)
	return p != nil && p.last != nil && !p.last.Stopping && !m.refused(p)
}

// PeerMayRun reports whether [Machine.MayRun] holds for any peer.
func (m *Machine) PeerMayRun() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool { return m.MayRun(p.addr) })
}

// HeldBackBy returns the peers whose rejections keep this node from becoming active.
func (m *Machine) HeldBackBy() (addrs []string) {
	for _, p := range m.peers {
		if m.rejected(p) && m.blocked() {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}
