package replication

import (
	"bufio"
	"io"
	"testing"
	"time"

	"go.uber.org/zap"
)

// blockedOnAudit returns a host whose audit trail is full and a caller whose acquire waits for it.
func blockedOnAudit(t *testing.T) (*host, *caller) {
	t.Helper()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := auditedHost(t, core)
	h.options.Access = nil
	h.node.Reconfigure(h.env())
	h.node.trail.full.Store(true)
	p := h.connect()
	p.send("A 30 try k")
	eventually(t, "the client waits for the audit trail", func() bool { return h.node.trail.countHeldUp() == 1 })
	return h, p
}

// The reply lets the client try another node.
func TestShutdownRejectsRequestBlockedOnAudit(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, p := blockedOnAudit(t)
		heard := make(chan string)
		go func() { heard <- p.receive() }()
		if err := h.stop(); err != nil {
			t.Error(err)
		}
		if got := <-heard; got != "E A not-ready k" {
			t.Errorf("got %q, want not-ready", got)
		}
		time.Sleep(2 * auditRetry) // The trail's writer exits after its retry delay.
	})
}

func TestClosingConnectionDropsRequestBlockedOnAudit(t *testing.T) {
	t.Parallel()
	h, p := blockedOnAudit(t)
	for range 3 {
		for _, c := range h.node.conns.list() {
			c.makeRoom() // a spurious wake-up
		}
	}
	h.node.conns.list()[0].finish()
	if rest, err := io.ReadAll(bufio.NewReader(p.sock)); len(rest) > 0 || err != nil {
		t.Errorf("got %q, %v; want a clean close without a reply", rest, err)
	}
	if n := h.node.trail.countHeldUp(); n != 0 {
		t.Errorf("got %d connections waiting for the trail, want 0", n)
	}
}

func TestRemovingAuditTrailUnblocksRequests(t *testing.T) {
	t.Parallel()
	h, p := blockedOnAudit(t)
	h.audit = nil
	h.node.Reconfigure(h.env())
	tokenOf(t, p.receive())
	h.connect().acquire("30", "another")
}

// Unknown clients can reconnect without limit, so their denials must not be queued.
func TestUnknownClientsAddNothingToFullAuditTrail(t *testing.T) {
	t.Parallel()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := newHost(t)
	h.options.Access, h.audit = officeRules(), zap.New(core)
	h.start()
	h.connect().expect("H stranger-stranger 1 not-an-access-token-of-any", "E H denied -")
	h.node.trail.full.Store(true)
	before := h.node.trail.number
	h.connect().expect("H stranger-stranger 2 not-an-access-token-of-any", "E H not-ready -")
	h.node.trail.mu.Lock()
	defer h.node.trail.mu.Unlock()
	if got := h.node.trail.number - before; got != 0 {
		t.Errorf("got %d new lines, want 0", got)
	}
}
