package quorum

import (
	"cmp"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
)

// configureTransport keeps links to the listed nodes, and to the members that are not listed.
func (e *Engine) configureTransport() {
	addrs := slices.Clone(e.Config.Peers)
	if !e.Moved() && len(e.Config.Secrets) > 0 {
		addrs = append(addrs, AddressesOf(e.Log.State().Members)...)
	}
	slices.Sort(addrs)
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == e.Config.Advertise })
	var peers []*Peer
	for _, addr := range addrs {
		peers = append(peers, cmp.Or(e.PeerAt(addr), &Peer{Addr: addr}))
	}
	for _, p := range e.Peers {
		if p.Link != nil && !slices.Contains(peers, p) {
			p.Link.Close(engine.ErrReconfigured)
		}
	}
	e.Peers = peers
	e.ConfigureTransport(&e.Config, addrs)
}

// evaluatePeers closes silent links, so that they are dialled again, and logs lives and deaths.
func (e *Engine) evaluatePeers() {
	var smallest int64
	for _, p := range e.Peers {
		if l := p.Link; l != nil && e.Now.Since(p.Heard) >= e.Timeout() {
			e.dropLink(p)
			l.Close(engine.ErrSilent)
		}
		if limit := p.Status.Memory; e.Alive(p) && limit > 0 && (smallest == 0 || limit < smallest) {
			smallest = limit
		}
		if p.Heartbeat != nil && !p.Dead && !e.Alive(p) {
			e.declareDead(p)
		}
	}
	e.Ledger.Memory.SetStandbyLimit(smallest)
}

func (e *Engine) declareDead(p *Peer) {
	p.Dead = true
	if p.Heartbeat.Stopping {
		e.Env.Log().Info("a peer has stopped", zap.String("event", "peer-stopped"), zap.String("peer", p.Addr))
		return
	}
	e.Env.Log().Warn("a peer is unreachable", zap.String("event", "peer-dead"), zap.String("peer", p.Addr))
	if p.Addr == e.view.active {
		p.Crashes.Record(e.Now)
		e.Env.Log().Warn("lost the active node", zap.String("event", "active-lost"), zap.String("peer", p.Addr))
	}
}
