package replication

import (
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/test/nodetest"
)

// fillAuditTrail adds lines until the trail is full. Its log must be failing.
func (h *host) fillAuditTrail() {
	for !h.node.trail.Full() {
		h.node.AuditRefusal(Requester{}, "filler", nil)
	}
}

// blockedOnAudit returns a host whose audit trail is full and a caller whose acquire waits for it.
func blockedOnAudit(t *testing.T) (*host, *nodetest.Caller) {
	t.Helper()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := auditedHost(t, core)
	h.options.Access = nil
	h.reload()
	h.fillAuditTrail()
	c := h.connect()
	c.Expect("P\nA 30 try k", "P") // The ping is answered once the acquire has had to wait.
	return h, c
}

// The reply lets the client try another node.
func TestShutdownRejectsRequestBlockedOnAudit(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, c := blockedOnAudit(t)
		reply := make(chan string)
		go func() { reply <- c.Receive() }()
		h.mustStop()
		if got := <-reply; got != "E A not-ready k" {
			t.Errorf("got %q, want not-ready", got)
		}
		time.Sleep(time.Second) // The trail's writer exits after its retry delay.
	})
}

func TestRemovingAuditTrailUnblocksRequests(t *testing.T) {
	t.Parallel()
	h, c := blockedOnAudit(t)
	h.audit = nil
	h.reload()
	nodetest.TokenOf(t, c.Receive())
	h.connect().Acquire("30", "another")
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
	h.connect().Expect("H stranger-stranger 1 not-an-access-token-of-any", "E H denied -")
	h.fillAuditTrail()
	_, before := h.node.trail.Progress()
	h.connect().Expect("H stranger-stranger 2 not-an-access-token-of-any", "E H not-ready -")
	if _, after := h.node.trail.Progress(); after != before {
		t.Errorf("got %d new lines, want 0", after-before)
	}
}
