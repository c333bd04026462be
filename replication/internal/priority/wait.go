package priority

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/role"
)

// A node that knows no active node waits for some peers before it becomes one. An operator can end each wait.
//
//	the peer                           a member waits        a new node waits
//	may have later locks               see copies.View.Wait  the same
//	rejects the handshake              until it accepts      the same
//	has a name that does not resolve   no longer than usual  until it does; LongestWait once it has met a peer
//	does not list this node            until it does         the same
//	is no longer listed, but listens   see formerpeers.go    has no such peer
//
// A peer that rejects the handshake is alive, and may be active. With a bound on that wait, a standby that
// restarts with a wrong secret would serve beside the active node, and without its locks.

// peerWait is the state of those waits.
type peerWait struct {
	// began is when the role machine started.
	began lockcore.Instant
	// metAt is when the first heartbeat of any peer arrived, or 0.
	metAt lockcore.Instant
	// settled reports whether the node has been active since, or has followed a linked node and has no former
	// peer to wait for.
	settled bool
	// ended reports whether an operator has ended the wait.
	ended bool
	// logged is the reason of the last wait that the log has named.
	logged string
}

// dialFailure is the result of the last dial of a peer without a link.
type dialFailure struct {
	why peer.Failure
	err error
}

// awaited describes a wait. It has no peers if there is none.
type awaited struct {
	peers  []string
	reason string
	// left is 0 if only the peers or an operator can end the wait.
	left time.Duration
	kind waitKind
}

// waitKind says what the node knows of the peers that it waits for.
type waitKind uint8

const (
	forAbsent waitKind = iota
	forRejecting
	forLeftOut
	forLeftOutAndGone
)

// waitTexts has the advice in the status for each kind, and the cause that a recovery shows before the peers.
var waitTexts = [...]struct{ advice, cause string }{
	forAbsent: {
		"to serve without their locks, run 'caddylock recover'",
		"the latest locks may be on a node that is absent: ",
	},
	forRejecting: {
		"correct the cause that its log names; use 'caddylock recover' only if no peer serves clients",
		"the handshake fails with a node that runs, and that may go on granting the same keys: ",
	},
	forLeftOut: {
		"if that address was reused, run 'caddylock recover'; " +
			"if this node's data is a copy or is left over from another cluster, stop this node and delete its data; " +
			"if the other node serves the same clients, list it in peers and reload, or stop it and wait, because after 'caddylock recover' both would grant the same keys",
		"peers lacks a node that runs, and that may go on granting the same keys: ",
	},
	forLeftOutAndGone: {
		"list that node in peers, reload, and start it; to serve without its locks, run 'caddylock recover'",
		"the latest locks may be on a node that peers lacks: ",
	},
}

func (c *Controller) waitLeft(wait time.Duration) time.Duration {
	return c.wait.began.Add(wait).Until(c.Env.Now())
}

// awaitedUnlinked returns the wait of a starting node for the peers that it does not list or cannot reach.
func (c *Controller) awaitedUnlinked() awaited {
	if wait := c.awaitedFormer(); len(wait.peers) > 0 {
		return wait
	}

	// The crash of a followed node is a failover. But a node that stops before it has sent its copy saves its
	// locks, so it counts as absent.
	failsOver := c.followed.Addr != "" && !c.machine.PeerInfo(c.followed.Addr).Stopping
	if c.startup.joined || failsOver || c.wait.ended {
		return awaited{}
	}
	view := c.view()
	view.Linked = slices.DeleteFunc(view.Linked, func(p *copies.Peer) bool { return p.Addr == c.followed.Addr })

	var soleIn uint64
	if c.own.Sole {
		soleIn = c.own.Generation
	}
	absent, wait := view.Wait(soleIn, c.Env.Options().FailureTimeout)
	if left := c.waitLeft(wait); len(absent) > 0 && left > 0 {
		return awaited{peers: absent, reason: "it may lack the latest locks", left: left}
	}

	unresolved := awaited{reason: "it is new and cannot resolve the names of its peers"}
	if c.wait.metAt != 0 {
		unresolved.left = c.wait.metAt.Add(copies.LongestWait(c.Env.Options().FailureTimeout)).Until(c.Env.Now())
	}
	if c.own.Generation == 0 && (c.wait.metAt == 0 || unresolved.left > 0) {
		unresolved.peers = slices.DeleteFunc(c.otherPeers(), func(addr string) bool { return c.dialErrors[addr].why != peer.Unresolved })
	}
	return unresolved
}

// awaitsPeers reports whether absent peers keep this node from becoming active. A lookup that gets no answer
// fails just after its peer has been silent for the failure timeout, so a new node awaits its first dials too.
func (c *Controller) awaitsPeers() bool {
	isNew := !c.startup.joined && c.own.Generation == 0 && c.wait.metAt == 0
	if isNew && len(c.dialErrors) < len(c.config.Peers)-1 && c.waitLeft(c.Env.Options().FailureTimeout*5/4) > 0 {
		return true
	}
	return c.awaitsDials() || len(c.awaitedUnlinked().peers) > 0
}

// awaitedPeers returns the wait that keeps this node from becoming active.
func (c *Controller) awaitedPeers() awaited {
	rejecting := c.machine.HeldBackBy()
	if len(rejecting) == 0 || c.machine.Following() != "" {
		return c.awaitedUnlinked()
	}
	return awaited{peers: rejecting, reason: "its handshake with a peer that may be active has failed", kind: forRejecting}
}

// describeWait says why the node does not become active, or returns "".
func (c *Controller) describeWait() string {
	if c.standsAside && !c.isActive() {
		return standsAsideReason
	}
	wait := c.awaitedPeers()
	if len(wait.peers) == 0 {
		return ""
	}

	var bound string
	if wait.left > 0 {
		bound = " up to " + wait.left.Round(time.Second).String()
	}
	return fmt.Sprintf("%s, and it waits%s for %s; %s", wait.reason, bound, strings.Join(wait.peers, ", "), waitTexts[wait.kind].advice)
}

// logWait reports each wait for unlinked peers once the start has lasted longer than an ordinary one.
func (c *Controller) logWait() {
	if c.waitLeft(c.Env.Options().FailureTimeout) > 0 {
		return
	}
	wait := c.awaitedUnlinked()
	if len(wait.peers) == 0 || wait.reason == c.wait.logged {
		return
	}

	c.wait.logged = wait.reason
	if wait.kind == forLeftOut {
		c.Env.Log().Error("not serving clients: peers lacks a node of this cluster that still runs; if it serves the same clients, list it and reload, or stop it; if its address was reused, see 'caddylock recover'; if this node's data is from another cluster, stop this node and delete its data",
			zap.String("event", "peer-left-out"), zap.Strings("peers", wait.peers))
		return
	}
	c.Env.Log().Warn("not serving clients yet: waiting for the peers that may have the locks", zap.String("event", "awaiting-peers"),
		zap.Strings("peers", wait.peers), zap.Duration("wait", wait.left), zap.String("detail", wait.reason))
}

// endWait lets the node go on without the peers that it waits for. It describes the wait, or returns nil if
// there is none.
func (c *Controller) endWait(dryRun bool) *copies.Doubt {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if c.machine == nil {
		return nil
	}
	wait := c.awaitedPeers()
	if len(wait.peers) == 0 {
		return nil
	}

	described := c.Store.Doubts.New(waitTexts[wait.kind].cause + strings.Join(wait.peers, ", "))
	described.Wait = wait.left
	if !dryRun {
		c.wait.ended = true
		c.step(role.Changed{})
	}
	return described
}
