package replication

import (
	"testing"
	"time"
)

// If the node suspects a pause and finds none, it must resume at once, however long the failure
// timeout is.
func TestRequestsResumeAfterClockRecheck(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.FailureTimeout = time.Hour
	h.start()
	holder, waiter, newcomer := h.connect(), h.connect(), h.connect()
	holder.acquire("0.05", "held")
	waiter.send("A 30 0 held")
	eventually(t, "the acquire waits", func() bool { _, waiting := h.count(); return waiting == 1 })

	h.node.control.mu.Lock()
	h.node.distrust()
	newcomer.send("A 30 0 free")
	s := h.node.shardOf([]byte("held"))
	eventually(t, "the lease has expired and a request is buffered", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.armed > h.node.now() && h.hasBuffered()
	})
	h.node.control.mu.Unlock()
	tokenOf(t, waiter.receive())
	tokenOf(t, newcomer.receive())
}

// hasBuffered reports whether any connection has a buffered request.
func (h *host) hasBuffered() bool {
	for _, c := range h.node.conns.list() {
		if c.parkedBytes() > 0 {
			return true
		}
	}
	return false
}
