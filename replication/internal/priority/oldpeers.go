package priority

// A peer whose release is too old (see [engine.PeerAgreement.TooOld]) would misread this node's locks.
//
//  1. The link stays, with its heartbeats. Without them both nodes would become active.
//  2. No locks pass either way, so the peer is never in sync and gets no handoff.
//  3. An active node stays active.
//  4. Any other node stands aside: it is no candidate until it restarts. It would otherwise take over without the
//     locks when the old node crashes or freezes.
//
// Nothing keeps the old node itself from taking over without the locks, so the manual forbids starting one.

const standsAsideReason = "it does not take over, because it has met a node of a release that is too old; stop all nodes, and upgrade them together"

// checkOldPeers applies rule 4.
func (c *Controller) checkOldPeers() {
	for _, l := range c.links {
		if l.agreement.TooOld && !c.isActive() {
			c.standsAside = true
		}
	}
}
