package sim

import (
	"bytes"
	"time"
)

// handoff tracks a handoff through its frames and log events.
type handoff struct {
	to                                             string
	generation                                     uint64
	ready, takeOverSent, takeOverArrived, answered bool
	// before holds the old active node's locks when it stopped deciding.
	before *inventory
	// receiver is the process to which the take-over message was sent.
	receiver *process
}

func (w *world) handoffStarted(p *process, to string) {
	if h := w.hostAt(to); h != nil && w.activeLost[to] > 0 {
		w.count(sometimesFailbackDelayed)
	}
	p.handoffBegan = true
}

func (w *world) handoffFailed(p *process) {
	if h := p.handoff; h != nil {
		if h.ready {
			w.count(sometimesHandoffBrokenAfterReady)
		} else {
			w.count(sometimesHandoffBrokenBeforeReady)
		}
	}
	p.handoff = nil
}

// trackHandoff updates the progress of a handoff from a control frame.
func (w *world) trackHandoff(e *linkEnd, frame []byte, arrived bool) {
	p := e.slot.t.p
	if arrived {
		from := e.other.slot.t.p
		if h := from.handoff; h != nil && bytes.HasPrefix(frame, framePrefixes[targetTakeOver]) {
			h.takeOverArrived = true
		}
		if h := p.handoff; h != nil && h.takeOverArrived && from.host.addr == h.to {
			h.answered = true
		}
		return
	}
	switch {
	case bytes.HasPrefix(frame, framePrefixes[targetReady]):
		if h := e.other.slot.t.p.handoff; h != nil {
			h.ready = true
		}
	case bytes.HasPrefix(frame, framePrefixes[targetTakeOver]):
		if h := p.handoff; h != nil {
			h.takeOverSent, h.receiver = true, e.other.slot.t.p
			w.lastHandoff = h
		}
	}
}

// takeHandoffTo returns the handoff that made p active, or nil after a failover. The handoff must
// come from the generation that p followed, with no other node active since.
func (w *world) takeHandoffTo(p *process, followed uint64) *handoff {
	last := w.lastHandoff
	w.lastHandoff = nil
	if last == nil || last.to != p.host.addr || last.receiver != p || last.before == nil || last.generation != followed {
		return nil
	}
	return last
}

// checkHandoff checks that the successor has all locks and waiters, and that no lease was
// shortened.
func (w *world) checkHandoff(h *handoff, p *process) {
	after := takeInventory(p)
	if why := after.diff(h.before); why != "" {
		w.fail("handoff-lossless", "%s takes over: %s", p.host.name, why)
		return
	}
	if !w.plan.singleActive() {
		return // Clocks may run at different rates, so lease times are not comparable.
	}
	slack := 2 * time.Millisecond
	if w.plan.class == crashes {
		// A crash may have lost the last decisions, and each copy lags by its replication delay.
		slack = w.plan.options.FailureTimeout / 4
	}
	for _, key := range keyNames {
		for _, held := range after.held[key] {
			if due := w.history.issued[held.token].ends - w.now; held.left < due-slack {
				w.fail("handoff-lossless", "%s takes over: %s has %s left, want %s", p.host.name, key, held.left, due)
			}
		}
	}
}
