package sim

import "slices"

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

// switchRoughly changes the mode of all nodes by reloads and restarts, whatever the faults. It may
// kill a node as the last one is changed, and take the switch back.
func (w *world) switchRoughly() {
	ft, quorum := w.plan.options.FailureTimeout, !w.hosts[0].options.Quorum
	change := func(h *host, quorum bool) {
		if h.options.Quorum = quorum; !quorum {
			w.quorum.switches.wantedOut = append(w.quorum.switches.wantedOut, h)
		}
		if w.chance(0.7) {
			h.reconfigure()
		} else {
			h.stop(func() { w.restart(h, w.between(0, ft)) })
		}
	}
	for _, i := range w.rand.Perm(len(w.hosts)) {
		w.runFor(w.rand.between(0, ft))
		change(w.hosts[i], quorum)
	}
	if w.chance(0.5) {
		return
	}
	w.runFor(w.rand.between(0, 4*w.plan.diskLatency+4*w.plan.latency))
	w.cutPower(pick(w.rand, w.hosts...), w.between(0, 6*ft))
	for _, i := range w.rand.Perm(len(w.hosts)) {
		w.runFor(w.rand.between(0, 2*ft))
		change(w.hosts[i], !quorum)
	}
}

// roughSwitches follows the quorums of a rough switch.
type roughSwitches struct {
	// wantedOut lists the hosts that were configured for another mode since the quorum came into force.
	wantedOut []*host
	// left lists the processes that have left it, and ended all quorums that a node has left.
	left  []*process
	ended []uint64
	// lostDisks is the number of disks that were lost when all nodes last had the quorum's log.
	lostDisks int
}

func (w *world) lostDisks() int { return w.counts[sometimesDiskLost] + w.counts[sometimesDiskDamaged] }

// watchRoughSwitch ends the guarantees of a quorum as late as they allow. The first active node of the
// next mode must still have all locks, if it comes straight from the quorum.
func (w *world) watchRoughSwitch(h *host, event string) {
	q, s := w.quorum, &w.quorum.switches
	if event == "quorum-left" {
		s.left, s.ended = append(s.left, h.proc), append(s.ended, readSynced(h.disk.journal).Cluster)
	}
	endGuarantees := func() {
		w.checkReplies()
		q.unsafe = true
	}
	switch {
	case q.unsafe:
	case len(s.wantedOut) > 0 && w.lostDisks() > s.lostDisks:
		endGuarantees() // A node without a log runs the mode of its configuration.
	case event == "quorum-left" && slices.ContainsFunc(w.hosts, func(h *host) bool { return !slices.Contains(s.wantedOut, h) }):
		w.fail("one-lease", "%s leaves the quorum, although a node has never been configured for another mode", h.name)
	case event == "became-active" && slices.Contains(s.left, h.proc):
		w.after(0, endGuarantees)
	case event == "became-active" && len(s.left) > 0:
		endGuarantees()
	}
}

// checkRoughSwitch checks that no quorum goes on after a node has left it, and resumes the guarantees
// once the next one is in force.
func (w *world) checkRoughSwitch() {
	q, s := w.quorum, &w.quorum.switches
	for _, p := range w.processes() {
		if at := p.position; p.serving && at.Cluster != 0 && slices.Contains(s.ended, at.Cluster) && !q.deposedBefore(at.Cluster, at.Term, w.now) {
			w.fail("one-lease", "%s decides in a quorum that a node has left", p.host.name)
		}
	}
	if q.wholeChecks <= 2 || slices.ContainsFunc(w.hosts, func(h *host) bool { return !h.options.Quorum }) {
		return
	}
	if s.lostDisks = w.lostDisks(); q.unsafe {
		w.tracef("a quorum is in force")
		q.unsafe, s.wantedOut, s.left = false, nil, nil
		q.replies.forget()
	}
}
