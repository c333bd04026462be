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
//
// A peer that rejects the handshake is alive, and may be active. With a bound on that wait, a standby that
// restarts with a wrong secret would serve beside the active node, and without its locks.

// peerWait is the state of those waits.
type peerWait struct {
	// began is when the role machine started.
	began lockcore.Instant
	// metAt is when the first heartbeat of any peer arrived, or 0.
	metAt lockcore.Instant
	// ended reports whether an operator has ended the wait, and logged whether the log has named its peers.
	ended, logged bool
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
	// alive reports whether the peers have answered, so that one of them may be serving clients.
	alive bool
}

func (c *Controller) waitLeft(wait time.Duration) time.Duration {
	return c.wait.began.Add(wait).Until(c.Env.Now())
}

// awaitedAbsent returns the wait of a starting node for the peers that it cannot reach.
func (c *Controller) awaitedAbsent() awaited {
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
	return len(c.awaitedAbsent().peers) > 0
}

// awaitedPeers returns the wait that keeps this node from becoming active.
func (c *Controller) awaitedPeers() awaited {
	rejecting := c.machine.HeldBackBy()
	if len(rejecting) == 0 || c.machine.Following() != "" {
		return c.awaitedAbsent()
	}
	return awaited{peers: rejecting, reason: "its handshake with a peer that may be active has failed", alive: true}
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
	advice := "to serve without their locks, run 'caddylock recover'"
	if wait.alive {
		advice = "correct the cause that its log names; use 'caddylock recover' only if no peer serves clients"
	}
	return fmt.Sprintf("%s, and it waits%s for %s; %s", wait.reason, bound, strings.Join(wait.peers, ", "), advice)
}

// logWait reports the wait for absent peers once it has lasted longer than an ordinary start.
func (c *Controller) logWait() {
	if c.wait.logged || c.waitLeft(c.Env.Options().FailureTimeout) > 0 {
		return
	}

	if wait := c.awaitedAbsent(); len(wait.peers) > 0 {
		c.wait.logged = true
		c.Env.Log().Warn("not serving clients yet: waiting for the peers that may have the locks", zap.String("event", "awaiting-peers"),
			zap.Strings("peers", wait.peers), zap.Duration("wait", wait.left), zap.String("detail", wait.reason))
	}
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

	cause := "the latest locks may be on a node that is absent: "
	if wait.alive {
		cause = "the handshake fails with a node that runs, and that may go on granting the same keys: "
	}
	described := c.Store.Doubts.New(cause + strings.Join(wait.peers, ", "))
	described.Wait = wait.left
	if !dryRun {
		c.wait.ended = true
		c.step(role.Changed{})
	}
	return described
}
