package sim

import "slices"

// These checks compare what the witness was told with what an operator sees: the locks that a node lists,
// the doubt in its status, its metrics and its log. They hold for any number of hosts and in every mode.

// keepsAllLocks reports whether the mode promises to keep every answered grant through the plan's faults.
func (w *world) keepsAllLocks() bool {
	return w.plan.lossless() || w.plan.class == quorumWild || w.plan.class == quorumSwitch || w.plan.class == quorumMistakes
}

// mayHaveLostLocks reports whether a fault has given the nodes a reason for a lasting doubt.
func (w *world) mayHaveLostLocks() bool {
	if w.keepsAllLocks() {
		return w.lostDisks() > 0
	}
	if w.plan.class == quorumRoughSwitch {
		return true // Amid partitions and crashes, a founding cannot merge every copy.
	}
	return w.untraceable() || slices.ContainsFunc(w.hosts, (*host).mayHaveForgotten)
}

func (h *host) mayHaveForgotten() bool { return h.disk.lossy }

// untraceable reports whether locks may have gone without a trace, or on an operator's word: with a disk
// that was replaced, with a node that was taken off the peers list, or with a quorum's majority.
func (w *world) untraceable() bool {
	return w.plan.class == quorumRecovery || w.memberLeft || slices.ContainsFunc(w.hosts, func(h *host) bool { return h.disk.tampered })
}

// noteKeptLocks notes which locks a process takes with it as it ends.
func (w *world) noteKeptLocks(p *process) {
	for _, l := range w.witness.locks {
		if l.heldAt(p) {
			w.noteKeeper(l, p.host)
		}
	}
}

func (w *world) noteKeeper(l *witnessed, h *host) {
	l.keepers = append(l.keepers, h)
	for _, other := range w.processes() {
		l.lacking = l.lacking || other.knewActive && !l.heldAt(other)
	}
}

// noteLossReported notes that a node has told its operator of a loss. That covers the locks that a
// running node lacks.
func (w *world) noteLossReported() {
	for _, p := range w.processes() {
		for _, l := range w.witness.locks {
			l.reported = l.reported || !l.heldAt(p)
		}
	}
}

// checkWitnessed checks a node that begins to serve. It may lack a lock only if the mode allows that, and
// must then be in doubt. A node cannot know of a lock that never reached it from a dead or cut-off peer, so
// such a lock is left to checkNoSilentLoss.
func (w *world) checkWitnessed(p *process) {
	for _, l := range w.witness.locks {
		if l.heldAt(p) {
			continue
		}

		switch status := p.node.Status(); {
		case w.keepsAllLocks():
			w.fail("no-loss", "%s serves without %s", p.host.name, l)
		case status.Doubt != nil, l.reported, l.refused, w.untraceable():
		case l.lacking, !w.plan.singleActive(), w.quorum != nil:
			l.lacking = true
		default:
			w.fail("no-silent-loss", "%s serves without %s, and is not in doubt", p.host.name, l)
		}
	}

	for _, l := range w.witness.released {
		if w.keepsAllLocks() && l.heldAt(p) {
			w.fail("no-return", "%s holds %s again after its release was confirmed", p.host.name, l.key)
		}
	}
}

// checkMemory checks a cluster whose nodes are all back and in sync, so that it knows all that it can.
func (w *world) checkMemory() {
	w.until("no-false-doubt", 4*w.plan.options.FailureTimeout, w.falseDoubt)
	if active := w.active(); active != nil && w.failure == nil {
		w.checkNoSilentLoss(active.proc)
	}
}

// falseDoubt describes a doubt that should have ended by itself, or returns "".
func (w *world) falseDoubt() string {
	active := w.active()
	if active == nil {
		return "no node is active"
	}

	for _, p := range w.processes() {
		switch doubt := p.node.Status().Doubt; {
		case doubt == nil:
		case !w.mayHaveLostLocks():
			return p.host.name + " is in doubt, although nothing was lost: " + doubt.Cause
		case w.quorum == nil && active.proc.node.Status().Doubt == nil:
			return p.host.name + " is in doubt, although it is in sync with a node that is not: " + doubt.Cause
		}
	}
	return ""
}

// checkNoSilentLoss checks that every answered grant is held, or that its loss was reported. No node can
// report a lock that its peers lacked if its own disk has forgotten it.
func (w *world) checkNoSilentLoss(active *process) {
	if slices.ContainsFunc(w.processes(), func(p *process) bool { return p.node.Status().Doubt != nil }) {
		w.noteLossReported()
	}

	for _, l := range w.witness.locks {
		switch {
		case l.heldAt(active):
			if l.lacking {
				w.count(sometimesMissingLockReturned)
			}
		case w.keepsAllLocks():
			w.fail("no-loss", "%s lacks %s", active.host.name, l)
		case l.reported, l.refused:
			w.count(sometimesLossReported)
		case w.untraceable(), l.lacking && slices.ContainsFunc(l.keepers, (*host).mayHaveForgotten):
			w.count(sometimesLossUnknowable)
		default:
			w.fail("no-silent-loss", "%s lacks %s, and no node has reported a loss", active.host.name, l)
		}
	}
}
