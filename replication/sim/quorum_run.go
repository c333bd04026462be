package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// quorumModel is the checkers' state in a quorum run.
type quorumModel struct {
	replies replyHistory
	// elections lists the leaders in the order of their first messages.
	elections []election
	// tables holds the first copy that was seen at each position of a log.
	tables map[[2]uint64]*inventory
	// stored holds the nodes whose identity was seen on a disk, and acks counts their acknowledgements.
	stored map[[2]uint64]bool
	acks   int
	// spareDisks is how many more disks may be lost. wholeChecks counts the consecutive checks at
	// which all nodes knew each other as voters.
	spareDisks, wholeChecks int
	// unsafe is set if keys may have two holders: in a rough switch, and once a majority that was
	// given up may return.
	unsafe bool
	// settled is set once the cluster has settled after the faults, so that the operator stops.
	settled bool
}

func newQuorumModel(c class) *quorumModel {
	return &quorumModel{
		replies: newReplyHistory(), tables: map[[2]uint64]*inventory{}, stored: map[[2]uint64]bool{},
		spareDisks: 1, unsafe: c == quorumRoughSwitch,
	}
}

// runQuorumFaults is the phase with faults of a quorum run.
func (w *world) runQuorumFaults() {
	end := w.startupTime() + w.plan.length
	switch w.plan.class {
	case quorumSwitch:
		for range 3 {
			w.runFor(w.between(0, w.plan.length/2))
			w.switchMode()
		}
	case quorumRoughSwitch:
		for range 1 + w.rand.IntN(3) {
			w.runFor(w.between(0, max(0, end-w.now)))
			quorum := !w.hosts[0].options.Quorum
			for _, i := range w.rand.Perm(len(w.hosts)) {
				w.hosts[i].options.Quorum = quorum
				w.hosts[i].reconfigure()
				w.runFor(w.rand.between(0, w.plan.options.FailureTimeout))
			}
		}
		// Nodes that have left a quorum return as new ones, so a switch back may find no majority.
		w.after(max(0, end-w.now)+6*w.plan.options.FailureTimeout, func() { w.recoverQuorum(nil) })
	case quorumRecovery:
		w.runFor(w.between(0, max(0, end-w.now)))
		w.loseMajority()
	}
	w.runFor(max(0, end-w.now))
}

// notWhole returns "" if every member runs the configured mode. In a quorum, each must also know
// exactly the listed nodes as voters.
func (w *world) notWhole() string {
	for _, addr := range w.peers {
		h := w.hostAt(addr)
		if h.proc == nil {
			return h.name + " is not running"
		}
		st := h.proc.node.Status()
		switch {
		case st.Replication != h.options.Replication() || st.Switching != "":
			return fmt.Sprintf("%s runs %s: %s", h.name, st.Replication, st.Switching)
		case st.Quorum == nil:
		case st.Journal.Error != "":
			return h.name + " cannot use its journal: " + st.Journal.Error
		case st.Quorum.Voters != len(w.peers) || !slices.EqualFunc(st.Peers, w.peers, func(p replication.Peer, addr string) bool {
			return p.Address == addr && p.Voter && p.Role != ""
		}):
			return fmt.Sprintf("%s knows %d voters among %+v", h.name, st.Quorum.Voters, st.Peers)
		}
	}
	return ""
}

// noteWhole allows further lost disks and changes of members once the cluster has absorbed the last ones.
func (w *world) noteWhole() {
	q := w.quorum
	if q.wholeChecks++; w.notWhole() != "" || slices.ContainsFunc(w.hosts, func(h *host) bool { return h.paused || h.damaged || h.diskBusyUntil > w.now }) {
		q.wholeChecks = 0
	}
	if q.wholeChecks > 2 {
		q.spareDisks = (len(w.peers) - 1) / 2
	}
}

// switchMode moves all nodes into or out of quorum replication, in one of the documented ways.
func (w *world) switchMode() {
	if w.settle("before the switch"); w.failure != nil {
		return
	}
	quorum, sync := !w.hosts[0].options.Quorum, w.chance(0.5)
	way := pick(w.rand, sometimesSwitchedByReloads, sometimesSwitchedByRestarts, sometimesSwitchedByStop)
	w.tracef("%s: quorum %t, sync %t", sometimesNames[way], quorum, sync)
	ft := w.plan.options.FailureTimeout
	for _, i := range w.rand.Perm(len(w.hosts)) {
		h := w.hosts[i]
		h.options.Quorum, h.options.Sync = quorum, sync && !quorum
		switch way {
		case sometimesSwitchedByReloads:
			h.reconfigure()
			w.runFor(w.between(0, ft))
		case sometimesSwitchedByRestarts:
			w.stopAndWait(h)
			w.runFor(w.between(0, ft))
			h.boot()
			w.runFor(4 * ft)
		default:
			h.stop(nil)
		}
	}
	if way == sometimesSwitchedByStop {
		w.stopAndWait(w.hosts...)
		for _, h := range w.hosts {
			w.restart(h, w.between(0, 2*ft))
		}
	}
	w.count(way)
	w.settle("after the switch")
}

func (w *world) stopAndWait(hosts ...*host) {
	for _, h := range hosts {
		h.stop(nil)
	}
	w.until("no-stall", 2*shutdownTimeout, func() string {
		if i := slices.IndexFunc(hosts, func(h *host) bool { return h.proc != nil }); i >= 0 {
			return hosts[i].name + " has not stopped"
		}
		return ""
	})
}

// loseMajority crashes a majority of the nodes. They return with empty disks, or else with their old
// ones after the recovery.
func (w *world) loseMajority() {
	q := w.quorum
	for end := w.startupTime() + w.plan.length; q.wholeChecks <= 2; w.runFor(w.plan.options.Heartbeat) {
		if w.now > end || w.failure != nil {
			return
		}
	}
	w.checkReplies()
	q.unsafe, q.spareDisks, q.wholeChecks = w.chance(0.3), 0, 0
	w.tracef("a majority is lost (it keeps its disks: %t)", q.unsafe)
	var lost []*host
	for _, i := range w.rand.Perm(len(w.peers))[:(len(w.peers)+1)/2] {
		h := w.hostAt(w.peers[i])
		h.crash(false)
		if lost = append(lost, h); !q.unsafe {
			h.disk.wipe()
			w.restart(h, w.between(0, 4*w.plan.options.FailureTimeout))
		}
	}
	w.recoverQuorum(lost)
}

// recoverQuorum asks one node after the other to recover, as an operator would, until one does.
func (w *world) recoverQuorum(lost []*host) {
	w.after(w.between(0, w.plan.options.FailureTimeout), func() {
		if w.quorum.settled || w.quorum.unsafe && w.healed && w.active() != nil {
			return
		}
		h, recovered := w.hostAt(pick(w.rand, w.peers...)), false
		if p := h.proc; p != nil && !p.stopping && !h.paused {
			p.call(func() {
				_, err := p.node.RecoverQuorum(replication.RecoveryRequest{})
				w.tracef("%s is asked to recover: %v", h.name, err)
				recovered = err == nil
			})
		}
		if !recovered {
			w.recoverQuorum(lost)
			return
		}
		w.count(sometimesRecovered)
		w.quorum.replies.forget()
		for _, h := range lost {
			w.restart(h, w.between(0, 4*w.plan.options.FailureTimeout))
		}
		// The operator repeats a recovery that a crash has undone.
		w.awaitRecovery(h.proc, lost)
	})
}

func (w *world) awaitRecovery(p *process, lost []*host) {
	switch {
	case p.dead:
		w.quorum.unsafe = true // The first recovery may have reached the disk after all.
		w.recoverQuorum(lost)
	case !p.serving:
		w.after(time.Millisecond, func() { w.awaitRecovery(p, lost) })
	}
}
