package priority

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/role"
)

// A configuration alone never takes a node out of a cluster that still runs. So the manifest remembers the
// peers that the node has met. A former peer is a remembered one that the peers list lacks.
//
//   - A reload that leaves no peer is refused while a linked one runs. After any other reload, the role machine keeps
//     the link to a removed peer for as long as that peer lives.
//   - A node that starts or joins again does not become active while something listens at the address of a
//     former peer. Only TCP can tell, because a wrong file may lack the secret and the certificates too.
//   - If nothing listens there at the start, the node goes on, because one live node must be enough. If the
//     listener goes later, it may only be restarting, so the node waits as for any absent peer.
//
// A node that is active or follows a linked node forgets each former peer that no node reaches.

// startDials is the number of heartbeats for which a starting node repeats a failed dial. Nodes that restart
// together dial each other before they listen, and each would take the other for gone.
const startDials = 2

// formerPeer has the results of the dials to a former peer.
type formerPeer struct {
	// dialling reports whether a dial is under way, and nextDial is when the next one may begin.
	dialling bool
	nextDial lockcore.Instant
	// known reports whether the dials tell if the peer runs, and listens whether the last one has connected.
	known, listens bool
	// awaitedUntil is the end of the wait for a peer that has stopped listening.
	awaitedUntil lockcore.Instant
}

// runs reports whether a peer is alive, and is active or could take over.
func (c *Controller) runs(addr string) bool {
	isLeaving := c.isActive() && c.machine.PeerInfo(addr).Stopping
	return c.machine.Live(addr) && !isLeaving
}

// rememberPeers updates the remembered peers of a node that is active or follows a linked node.
func (c *Controller) rememberPeers() {
	if c.machine.Role() != role.Active && c.links[c.machine.Following()] == nil {
		return
	}
	c.wait.settled = true
	clear(c.formerDials)

	remembered := c.Store.Peers()
	var peers []string
	for _, addr := range c.otherPeers() {
		if slices.Contains(remembered, addr) || c.runs(addr) {
			peers = append(peers, addr)
		}
	}
	for _, addr := range remembered {
		switch {
		case slices.Contains(c.config.Peers, addr):
		case c.runs(addr):
			peers = append(peers, addr)
		case c.machine.ReachedByOthers(addr) && !c.machine.Live(addr):
			// This node has no link to it, so both could take over if the active node fails.
			peers = append(peers, addr)
			c.wait.settled = c.machine.Role() == role.Active
		}
	}
	c.Store.SetPeers(peers)
}

// checkKeepsPeers returns an error if next lists no other node, although a peer runs.
func (c *Controller) checkKeepsPeers(next config.Cluster) error {
	if len(next.Peers) > 1 {
		return nil
	}

	for _, addr := range append(c.otherPeers(), c.machine.Unlisted()...) {
		if c.runs(addr) {
			return fmt.Errorf("peers lists no other node, but %s still runs, and both nodes would grant the same keys; "+
				"list it in peers, or stop it first; to let both grant, restart this node with the new configuration and see 'caddylock recover'", addr)
		}
	}
	return nil
}

// formerPeers returns the former peers that could be active without this node's knowledge. A listed peer that
// reaches one would pass its claim on. A standby cannot rely on that, because it may lose that peer and take
// over in a single step.
func (c *Controller) formerPeers() []string {
	if c.wait.settled || c.wait.ended || c.metRenamedPeer() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Store.Peers()), func(addr string) bool {
		isWatched := c.machine.Following() == "" && c.machine.ReachedByOthers(addr)
		return isWatched || slices.Contains(c.config.Peers, addr)
	})
}

// metRenamedPeer reports whether a linked peer has an unknown address, and is no new node. It is probably a
// former peer, whose old address still leads to it.
func (c *Controller) metRenamedPeer() bool {
	for addr, l := range c.links {
		hasPast := len(l.peer.Copy.Lineage) > 0 || l.peer.Copy.Gap.IsOpen()
		if hasPast && !slices.Contains(c.Store.Peers(), addr) {
			return true
		}
	}
	return false
}

// FindRunningPeers returns the remembered peers at whose addresses something listens. Call it before Start
// if the node lists no peers. It takes at most the failure timeout.
func (c *Controller) FindRunningPeers(ctx context.Context, self string) (running []string) {
	c.Mu.Lock()
	c.beginStartDials()
	c.Mu.Unlock()

	remembered := slices.DeleteFunc(slices.Clone(c.Store.Peers()), func(addr string) bool { return addr == self })
	listens := make([]bool, len(remembered))
	var dials sync.WaitGroup
	for i, addr := range remembered {
		dials.Go(func() { listens[i] = c.Listens(ctx, addr) })
	}
	dials.Wait()

	c.Mu.Lock()
	defer c.Mu.Unlock()
	for i, addr := range remembered {
		c.noteDial(c.trackFormerPeer(addr), listens[i])
		if listens[i] {
			running = append(running, addr)
		}
	}
	return running
}

// beginStartDials begins the time of startDials, unless it has begun.
func (c *Controller) beginStartDials() {
	c.startup.redialsUntil = cmp.Or(c.startup.redialsUntil, c.Env.Now().Add(startDials*c.Env.Options().Heartbeat))
}

// formerPeerMayRun reports whether FindRunningPeers has left any remembered peer that is not known to be gone.
func (c *Controller) formerPeerMayRun() bool {
	return slices.ContainsFunc(c.Store.Peers(), func(addr string) bool {
		p := c.formerPeer(addr)
		return addr != c.config.Advertise && (p.listens || !p.known)
	})
}

// formerPeer returns the results of the dials to addr so far.
func (c *Controller) formerPeer(addr string) formerPeer {
	if p := c.formerDials[addr]; p != nil {
		return *p
	}
	return formerPeer{}
}

// trackFormerPeer returns the entry in which the dials to addr are noted, and adds it if it is missing.
func (c *Controller) trackFormerPeer(addr string) *formerPeer {
	if c.formerDials[addr] == nil {
		c.formerDials[addr] = new(formerPeer)
	}
	return c.formerDials[addr]
}

// dialFormerPeers begins the dials that are due. None is due while the node follows another.
func (c *Controller) dialFormerPeers() {
	if c.machine.Following() != "" {
		return
	}

	for _, addr := range c.formerPeers() {
		p := c.trackFormerPeer(addr)
		if p.dialling || p.nextDial > c.Env.Now() {
			continue
		}

		p.dialling = true
		c.Env.Go(func() {
			listens := c.Listens(c.Env.Context, addr)
			c.Mu.Lock()
			defer c.Mu.Unlock()
			if !c.Env.Stopped() { // The stop has cancelled the dial.
				c.noteDial(p, listens)
				c.step(role.Changed{})
			}
		})
	}
}

func (c *Controller) noteDial(p *formerPeer, listens bool) {
	now, o := c.Env.Now(), c.Env.Options()
	p.dialling, p.nextDial = false, now.Add(o.Heartbeat)
	p.listens = listens
	p.known = p.known || listens || now >= c.startup.redialsUntil
	if listens {
		p.awaitedUntil = now.Add(copies.LongestWait(o.FailureTimeout))
	}
}

// awaitsDials reports whether the node does not know yet if a former peer runs.
func (c *Controller) awaitsDials() bool {
	return slices.ContainsFunc(c.formerPeers(), func(addr string) bool { return !c.formerPeer(addr).known })
}

// awaitedFormer returns the wait for the former peers that listen, or else for those that have just gone.
func (c *Controller) awaitedFormer() awaited {
	running := awaited{reason: "its peers list lacks a node of its cluster that still runs", kind: forLeftOut}
	gone := awaited{reason: "its peers list lacks a node that has only just stopped, and that may have the latest locks", kind: forLeftOutAndGone}
	for _, addr := range c.formerPeers() {
		p := c.formerPeer(addr)
		if left := p.awaitedUntil.Until(c.Env.Now()); p.listens {
			running.peers = append(running.peers, addr)
		} else if left > 0 {
			gone.peers, gone.left = append(gone.peers, addr), max(gone.left, left)
		}
	}

	if len(running.peers) > 0 {
		return running
	}
	return gone
}
