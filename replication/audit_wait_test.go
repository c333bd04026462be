package replication

import (
	"bufio"
	"io"
	"testing"
	"time"

	"go.uber.org/zap"
)

// heldUpHost returns a machine whose audit trail takes nothing, and a client that waits for that.
func heldUpHost(t *testing.T) (*host, *phone) {
	t.Helper()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := auditedHost(t, core)
	h.options.Access = nil
	h.node.Reconfigure(h.env())
	h.node.trail.full.Store(true)
	p := h.phone()
	p.say("A 30 try k")
	eventually(t, "the client waits for the audit trail", func() bool { return h.node.trail.countHeldUp() == 1 })
	return h, p
}

// TestWhoWaitsForTheAuditTrailIsToldThatTheNodeEnds, so that it asks another one.
func TestWhoWaitsForTheAuditTrailIsToldThatTheNodeEnds(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, p := heldUpHost(t)
		heard := make(chan string)
		go func() { heard <- p.hear() }()
		if err := h.stop(); err != nil {
			t.Error(err)
		}
		if got := <-heard; got != "E A not-ready k" {
			t.Errorf("the client hears %q", got)
		}
		time.Sleep(2 * auditRetry) // The writer of the trail gives up after its pause.
	})
}

// TestAConnectionEndsThatWaitsForTheAuditTrail: what it has asked for is not carried out.
func TestAConnectionEndsThatWaitsForTheAuditTrail(t *testing.T) {
	t.Parallel()
	h, p := heldUpHost(t)
	for range 3 {
		for _, c := range h.node.conns.list() {
			c.makeRoom() // Somebody else woke it.
		}
	}
	h.node.conns.list()[0].finish()
	if rest, err := io.ReadAll(bufio.NewReader(p.sock)); len(rest) > 0 || err != nil {
		t.Errorf("the client hears %q (%v)", rest, err)
	}
	if n := h.node.trail.countHeldUp(); n != 0 {
		t.Errorf("%d connections are remembered that have ended", n)
	}
}

// TestWithoutAnAuditTrailNothingWaitsForIt: an operator may give up a log that takes nothing.
func TestWithoutAnAuditTrailNothingWaitsForIt(t *testing.T) {
	t.Parallel()
	h, p := heldUpHost(t)
	h.audit = nil
	h.node.Reconfigure(h.env())
	tokenOf(t, p.hear())
	h.phone().acquire("30", "another")
}

// TestStrangersAddNothingToAnAuditTrailThatIsFull: they can connect again and again.
func TestStrangersAddNothingToAnAuditTrailThatIsFull(t *testing.T) {
	t.Parallel()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := newHost(t)
	h.options.Access, h.audit = officeRules(), zap.New(core)
	h.start()
	h.phone().expect("H stranger-stranger 1 not-an-access-token-of-any", "E H denied -")
	h.node.trail.full.Store(true)
	before := h.node.trail.number
	h.phone().expect("H stranger-stranger 2 not-an-access-token-of-any", "E H not-ready -")
	h.node.trail.mu.Lock()
	defer h.node.trail.mu.Unlock()
	if got := h.node.trail.number - before; got != 0 {
		t.Errorf("there are %d more lines", got)
	}
}
