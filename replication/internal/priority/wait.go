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
//	may have later locks               LongestWait           the same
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
	// stopHeardAt is when the followed node last said that it is stopping.
	stopHeardAt lockcore.Instant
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
	forStopped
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
	forStopped: {
		"start that node again; to serve without its last grants, run 'caddylock recover'",
		"the last grants are on a node that has stopped: ",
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

// longestWaitLeft returns the rest of a wait for absent peers that began at since.
func (c *Controller) longestWaitLeft(since lockcore.Instant) time.Duration {
	return since.Add(copies.LongestWait(c.Env.Options().FailureTimeout)).Until(c.Env.Now())
}

// awaitedUnlinked returns the wait of a node for the peers that it does not list or cannot reach.
func (c *Controller) awaitedUnlinked() awaited {
	if wait := c.awaitedFormer(); len(wait.peers) > 0 {
		return wait
	}

	switch {
	case c.wait.ended:
		return awaited{}
	case c.followed.Addr != "":
		return c.awaitedFollowed()
	case c.startup.joined:
		return awaited{}
	}

	var soleIn uint64
	if c.own.Sole {
		soleIn = c.own.Generation
	}
	absent, left := c.view().Awaited(soleIn), c.longestWaitLeft(c.wait.began)
	if len(absent) > 0 && left > 0 {
		return awaited{peers: absent, reason: "it may lack the latest locks", left: left}
	}

	unresolved := awaited{reason: "it is new and cannot resolve the names of its peers"}
	if c.wait.metAt != 0 {
		unresolved.left = c.longestWaitLeft(c.wait.metAt)
	}
	if c.own.Generation == 0 && (c.wait.metAt == 0 || unresolved.left > 0) {
		unresolved.peers = slices.DeleteFunc(c.otherPeers(), func(addr string) bool { return c.dialErrors[addr].why != peer.Unresolved })
	}
	return unresolved
}

// awaitedFollowed returns the wait of a standby for a node that has stopped without passing on all its locks. If
// that node has crashed instead, the standby takes over at once.
func (c *Controller) awaitedFollowed() awaited {
	if c.followed.StopsAt.Generation == 0 {
		return awaited{} // Nearly every step of a standby ends here, and needs no view.
	}

	left := c.longestWaitLeft(max(c.wait.began, c.wait.stopHeardAt))
	if left <= 0 || !c.view().AwaitsFollowed() {
		return awaited{}
	}
	return awaited{peers: []string{c.followed.Addr}, reason: "it lacks the last decisions of a node that has stopped", left: left, kind: forStopped}
}

// yieldsToWholeCopy reports whether this node leaves the active role to a peer during that wait.
func (c *Controller) yieldsToWholeCopy() bool {
	return !c.wait.ended && len(c.awaitedFollowed().peers) > 0 && c.view().YieldsToWholeCopy()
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
	switch {
	case c.machine.Following() != "":
		return c.awaitedFormer() // The followed node may still pass on all its locks.
	case len(rejecting) == 0:
		return c.awaitedUnlinked()
	}
	return awaited{peers: rejecting, reason: "its handshake with a peer that may be active has failed", kind: forRejecting}
}

// describeWait says why the node does not become active, or returns "".
func (c *Controller) describeWait() string {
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

// publishWait stores the end of the wait for [Controller.DoubtWait].
func (c *Controller) publishWait() {
	var end lockcore.Instant
	if wait := c.awaitedPeers(); len(wait.peers) > 0 {
		end = c.Env.Now().Add(wait.left)
	}
	c.waitEnd.Store(int64(end))
}

// DoubtWait returns how much longer the node grants nothing because it may lack locks, or 0. Clients wait for the
// end that it names. That includes the wait for absent peers, even without a doubt, because the first machine to
// return from a power cut may be a standby, which has lost nothing itself.
func (c *Controller) DoubtWait() time.Duration {
	return max(c.Store.Doubts.Wait(), lockcore.Instant(c.waitEnd.Load()).Until(c.Env.Now()))
}

// logWait reports each wait for unlinked peers once the start has lasted longer than an ordinary one.
func (c *Controller) logWait() {
	if c.waitLeft(c.Env.Options().FailureTimeout) > 0 {
		return
	}
	wait := c.awaitedPeers()
	if len(wait.peers) == 0 || wait.kind == forRejecting || wait.reason == c.wait.logged {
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
