package sim

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// loseMajority crashes a majority of the nodes, and recovers the rest as an operator would. The lost
// nodes return with empty disks, or with their old ones after the recovery.
func (w *world) loseMajority() {
	q, ft, wiped := w.quorum, w.plan.options.FailureTimeout, w.chance(0.5)
	w.tracef("a majority is lost (with its disks: %t)", wiped)
	var lost []*host
	for _, i := range w.rand.Perm(len(w.peers))[:(len(w.peers)+1)/2] {
		h := w.hostAt(w.peers[i])
		h.crash(false)
		if lost, h.member = append(lost, h), wiped; wiped { // Nothing starts a host that is no member.
			h.disk.wipe()
			w.restart(h, w.between(0, 4*ft))
		}
	}
	cluster := w.recoverQuorum()
	if wiped {
		return
	}
	if w.chance(0.3) {
		w.checkReplies()
		q.unsafe = true // Together they are a majority of the old quorum.
		w.exempt(exemptRecovered)
	}
	for _, h := range lost {
		h.member, h.peers = true, w.peers
		w.restart(h, w.between(0, 2*ft))
		w.until("no-stall", w.operatorPatience(), func() string {
			if !q.unsafe && readSynced(h.disk.journal).Cluster != cluster {
				return h.name + " has not joined the recovered node"
			}
			return ""
		})
	}
}

// operatorPatience outlasts all planned faults.
func (w *world) operatorPatience() time.Duration {
	return w.plan.length + 30*w.plan.options.FailureTimeout + shutdownTimeout
}

// recoverQuorum asks one node after the other to recover until one serves, and returns its cluster.
// It repeats a recovery only if a crash has undone it.
func (w *world) recoverQuorum() (cluster uint64) {
	var recovered *host
	var greatest uint64
	w.until("no-stall", w.operatorPatience(), func() string {
		h := recovered
		if h == nil {
			h = w.hostAt(pick(w.rand, w.peers...))
		}
		switch p := h.proc; {
		case p == nil || p.stopping || h.paused:
		case recovered == nil:
			if w.askToRecover(p) {
				recovered, greatest = h, slices.Max(w.history.greatest)
			}
		case p.serving:
			if cluster = p.position.Cluster; lockcore.Token(p.generation, 0, 0) <= greatest {
				w.fail("token-monotonic", "%s has generation %d after its recovery, but there was the token %d", h.name, p.generation, greatest)
			}
			return ""
		case w.quorum.recoveredFrom == p.node.QuorumPosition().Cluster:
			recovered = nil
		default:
			cluster = p.node.QuorumPosition().Cluster
			if a := w.active(); a != nil && a.proc.position.Cluster == cluster {
				return "" // It has handed off already.
			}
		}
		return "no recovered node serves"
	})
	return cluster
}

// askToRecover reports whether the node has accepted. The last leader has every decision, so its
// recovery may lose nothing.
func (w *world) askToRecover(p *process) (accepted bool) {
	q, old := w.quorum, p.node.QuorumPosition().Cluster
	p.call(func() {
		_, err := p.node.Recover(replication.RecoveryRequest{})
		w.tracef("%s is asked to recover: %v", p.host.name, err)
		accepted = err == nil
	})
	if !accepted {
		return false
	}
	w.count(sometimesRecovered)
	w.noteRecovered(p)
	if q.recoveredFrom = old; p.position.Cluster != old || q.deposedBefore(old, p.position.Term, w.now) {
		w.checkReplies()
		q.replies.forget()
	}
	return true
}
