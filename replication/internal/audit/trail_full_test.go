package audit_test

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// fillAuditTrail adds lines until the trail is full. Its log must be failing.
func fillAuditTrail(h *hosttest.Host) {
	for !h.Node.Parts().Trail.Full() {
		h.Node.AuditRefusal(replication.Requester{}, "filler", nil)
	}
}

// blockedOnAudit returns a host whose audit trail is full and a caller whose acquire waits for it.
func blockedOnAudit(t *testing.T) (*hosttest.Host, *nodetest.Caller) {
	t.Helper()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := auditedHost(t, core)
	h.Options.Access = nil
	h.Reload()
	fillAuditTrail(h)
	c := h.Connect()
	c.Expect("P\nA 30 try k", "P") // The ping is answered once the acquire has had to wait.
	return h, c
}

// The reply lets the client try another node.
func TestShutdownRejectsRequestBlockedOnAudit(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, c := blockedOnAudit(t)
		reply := make(chan string)
		go func() { reply <- c.Receive() }()
		h.MustStop()
		if got := <-reply; got != "E A not-ready k" {
			t.Errorf("got %q, want not-ready", got)
		}
		time.Sleep(time.Second) // The trail's writer exits after its retry delay.
	})
}

func TestProbeAndStatisticsAgreeOnAFullAuditTrail(t *testing.T) {
	t.Parallel()
	h, _ := blockedOnAudit(t)
	poll.UntilNil(t, func() error {
		if stats := h.Node.Stats(); stats.BlockedBy != "audit" || stats.AuditError == "" || stats.BlockedFor == 0 {
			return fmt.Errorf("got the cause %q for %s, and the error %q", stats.BlockedBy, stats.BlockedFor, stats.AuditError)
		}
		return nil
	})
	h.Connect().Expect("K#1 0 ready -", "E#1 K not-ready -")

	h.Audit = nil
	h.Reload()
	h.Connect().Expect("K#1 0 ready -", "P#1")
	if stats := h.Node.Stats(); stats.BlockedBy != "" || stats.AuditError != "" {
		t.Errorf("got the cause %q and the error %q without a trail", stats.BlockedBy, stats.AuditError)
	}
}

func TestHistoryBlamesAFullTrailUnlessItLastsAMoment(t *testing.T) {
	t.Parallel()
	for stall, want := range map[time.Duration]string{
		55 * time.Second:       "[55s no node could grant locks 12s held by]",
		200 * time.Millisecond: "[12s held by]",
	} {
		hosttest.Bubble(t, func(t *testing.T) {
			volume, core := newDisk()
			h := auditedHost(t, core)
			h.Options.Access, h.Options.ClientTimeout = nil, time.Hour
			h.Reload()
			job, waiter := h.Connect(), h.ConnectAsync()
			token := job.Acquire("600", "k")
			waiter.Send("A 60 0 k")
			time.Sleep(12 * time.Second)

			volume.setFails(true)
			fillAuditTrail(h)
			time.Sleep(stall)
			volume.setFails(false)
			job.Call("R " + token + " k")
			waiter.Take()

			node := past.CoverageOf(h.Node.Coverage(), time.Now())
			wait := past.RecordOf(h.Node.History(replication.HistoryQuery{Limit: 1}).Records[0], func([]byte) bool { return true })
			var got []any
			for _, cause := range past.Explain(&wait, nil, past.OutagesOf(map[string]*adminapi.Coverage{"a": &node}, true)) {
				got = append(got, time.Duration(cause.For).Round(time.Second), cause.Text)
			}
			if fmt.Sprint(got) != want {
				t.Errorf("full for %s: got %v, want %s", stall, got, want)
			}
			if len(node.Idle) > 0 && node.Idle[0].Until.IsZero() {
				t.Errorf("full for %s: the outage has not ended", stall)
			}
		})
	}
}

func TestRemovingAuditTrailUnblocksRequests(t *testing.T) {
	t.Parallel()
	h, c := blockedOnAudit(t)
	h.Audit = nil
	h.Reload()
	nodetest.TokenOf(t, c.Receive())
	h.Connect().Acquire("30", "another")
}

// Unknown clients can reconnect without limit, so their denials must not be queued.
func TestUnknownClientsAddNothingToFullAuditTrail(t *testing.T) {
	t.Parallel()
	full, core := newDisk()
	full.setFails(true)
	t.Cleanup(func() { full.setFails(false) })
	h := hosttest.NewHost(t)
	h.Options.Access, h.Audit = hosttest.OfficeRules(), zap.New(core)
	h.Start()
	h.Connect().Expect("H stranger-stranger 1 not-an-access-token-of-any", "E H denied -")
	fillAuditTrail(h)
	_, before := h.Node.Parts().Trail.Progress()
	h.Connect().Expect("H stranger-stranger 2 not-an-access-token-of-any", "E H not-ready -")
	if _, after := h.Node.Parts().Trail.Progress(); after != before {
		t.Errorf("got %d new lines, want 0", after-before)
	}
}
