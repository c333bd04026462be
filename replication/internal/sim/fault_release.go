package sim

import (
	"slices"
	"strings"
)

// pickRelease decides whether a restarting host runs an old release, which has no shared locks. As the
// manual demands, it rolls a host back only after a planned stop that has stored its state. It never rolls
// back a host whose state file that release cannot read.
func (h *host) pickRelease() {
	if !h.w.plan.rollbacks || h.boots == 0 {
		return
	}
	h.old = h.w.chance(0.6) && (h.old || h.stoppedCleanly)
	for _, file := range h.disk.values.Files() {
		h.old = h.old && !strings.HasPrefix(file, "caddylock state 2\n")
	}
}

// checkOldNode checks that no shared holder or waiter has reached a node of an old release.
func (w *world) checkOldNode(p *process) {
	for key, k := range readKeys(p) {
		if len(k.held) > 0 && k.held[0].limit.Shared() || slices.ContainsFunc(k.queue, func(a *waiter) bool { return a.limit.Shared() }) {
			w.fail("protocol", "%s runs an old release, but has a shared acquire of %s", p.host.name, keyNames[key])
		}
	}
}
