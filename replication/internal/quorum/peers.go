package quorum

import (
	"cmp"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
)

// configureTransport keeps links to the listed nodes, and to the members that are not listed.
func (e *Engine) configureTransport() {
	addrs := slices.Clone(e.config.Peers)
	if !e.moved() && len(e.config.Secrets) > 0 {
		addrs = append(addrs, addressesOf(e.raftLog.State().Members)...)
	}
	slices.Sort(addrs)
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == e.config.Advertise })
	var peers []*peerState
	for _, addr := range addrs {
		peers = append(peers, cmp.Or(e.peerAt(addr), &peerState{addr: addr}))
	}
	for _, p := range e.peers {
		if p.link != nil && !slices.Contains(peers, p) {
			p.link.Close(engine.ErrReconfigured)
		}
	}
	e.peers = peers
	e.ConfigureTransport(&e.config, addrs)
}

// evaluatePeers closes silent links, so that they are dialled again, and logs lives and deaths.
func (e *Engine) evaluatePeers() {
	var smallest int64
	for _, p := range e.peers {
		if l := p.link; l != nil && e.now.Since(p.heard) >= e.timeout() {
			e.dropLink(p)
			l.Close(engine.ErrSilent)
		}
		if limit := p.status.Memory; e.alive(p) && limit > 0 && (smallest == 0 || limit < smallest) {
			smallest = limit
		}
		if p.heartbeat != nil && !p.dead && !e.alive(p) {
			e.declareDead(p)
		}
	}
	e.Ledger.Memory.SetStandbyLimit(smallest)
}

func (e *Engine) declareDead(p *peerState) {
	p.dead = true
	if p.heartbeat.Stopping {
		e.Env.Log().Info("a peer has stopped", zap.String("event", "peer-stopped"), zap.String("peer", p.addr))
		return
	}
	e.Env.Log().Warn("a peer is unreachable", zap.String("event", "peer-dead"), zap.String("peer", p.addr))
	if p.addr == e.view.active {
		p.crashes.Record(e.now)
		e.Env.Log().Warn("lost the active node", zap.String("event", "active-lost"), zap.String("peer", p.addr))
	}
}
