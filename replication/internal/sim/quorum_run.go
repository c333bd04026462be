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
	// unsafe is set while keys may have two holders: in a rough switch while no quorum is in force, and
	// once a majority that was given up may return at once.
	unsafe bool
	// mistaken is set while a host has a wrong configuration.
	mistaken bool
	switches roughSwitches
	// recoveredFrom is the cluster that the last recovery has given up.
	recoveredFrom uint64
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
		w.onLog = w.watchRoughSwitch
		for range 1 + w.rand.IntN(3) {
			w.runFor(w.between(0, max(0, end-w.now)))
			w.switchRoughly()
		}
	case quorumRecovery:
		for range 1 + w.rand.IntN(2) {
			if w.runFor(w.rand.between(0, max(0, end-w.now))); w.awaitWhole(end) && !w.quorum.unsafe && len(w.quorum.tables) > 0 {
				w.loseMajority()
			}
		}
	case quorumMistakes:
		for w.now < end && w.awaitWhole(end) {
			w.makeMistakes()
		}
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
	if q.wholeChecks++; q.mistaken || w.notWhole() != "" || slices.ContainsFunc(w.hosts, func(h *host) bool { return h.paused || h.damaged || h.disk.hangs || h.diskBusyUntil > w.now }) {
		q.wholeChecks = 0
	}
	if q.wholeChecks > 2 {
		q.spareDisks = (len(w.peers) - 1) / 2
	}
	if w.plan.class == quorumRoughSwitch {
		w.checkRoughSwitch()
	}
}

// awaitWhole reports whether the cluster became whole in time. No disk is lost until it is whole again.
func (w *world) awaitWhole(until time.Duration) bool {
	q := w.quorum
	for ; q.wholeChecks <= 2 || q.spareDisks == 0; w.runFor(w.plan.options.Heartbeat) {
		if w.now > until || w.failure != nil {
			return false
		}
	}
	q.spareDisks, q.wholeChecks = 0, 0
	return w.failure == nil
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
