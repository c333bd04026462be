package sim

import "slices"

// mistake is a wrong configuration for a node of a quorum.
type mistake string

const (
	noCluster mistake = "no cluster"
	noPeers   mistake = "no peers"
	otherMode mistake = "another mode"
	// shortList has another mode too, because a quorum refuses two nodes.
	shortList mistake = "one peer"
)

// misconfigure changes a host's configuration for its next start.
func (w *world) misconfigure(h *host, m mistake) {
	w.tracef("%s is configured with %s", h.name, m)
	h.options.Quorum = false
	switch m {
	case noCluster:
		h.standalone = true
	case noPeers:
		h.peers = []string{h.addr}
	case shortList:
		h.peers = []string{h.addr, w.peers[(slices.Index(w.peers, h.addr)+1)%len(w.peers)]}
	}
}

// correct reloads a host with the right configuration.
func (w *world) correct(h *host) {
	w.tracef("%s is configured correctly", h.name)
	h.options.Quorum, h.standalone, h.peers = true, false, w.peers
	h.reconfigure()
}

// makeMistakes restarts some nodes with wrong configurations, and corrects them later. One node stays
// as it is, or else the quorum could end.
func (w *world) makeMistakes() {
	ft := w.plan.options.FailureTimeout
	w.quorum.mistaken = true
	var wrong []*host
	for _, i := range w.rand.Perm(len(w.peers))[:1+w.rand.IntN(len(w.peers)-1)] {
		h := w.hostAt(w.peers[i])
		h.crash(false)
		w.misconfigure(h, pick(w.rand, noCluster, noPeers, otherMode, shortList))
		w.restart(h, w.rand.between(0, ft))
		wrong = append(wrong, h)
	}
	w.runFor(w.between(ft, 5*ft))
	for _, h := range wrong {
		if w.chance(0.5) {
			h.crash(false)
			w.restart(h, w.rand.between(0, ft))
		}
		w.correct(h)
	}
	w.quorum.mistaken = false
}
