package caddymodule

import (
	"github.com/caddylock/caddylock/caddymodule/internal/claim"
	"github.com/caddylock/caddylock/internal/inuse"
)

func init() { inuse.Read = readInUse }

func readInUse() (s inuse.State) {
	if h := currentHost(); h != nil {
		s.Node, s.Addresses = h.node.Load(), h.countAddresses()
	}
	s.References, _ = hosts.References(nodeName)
	s.Slots, s.Pending, s.Authorized = gate.Counts()
	return s
}

func (h *host) countAddresses() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	addrs := make(map[claim.Address]bool)
	for _, a := range h.apps {
		for _, addr := range a.addrs {
			addrs[addr] = true
		}
	}
	return len(addrs)
}
