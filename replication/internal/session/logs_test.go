package session_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/effort"
)

func TestExpiryIsLoggedOnlyWithWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		holder, waiter := h.ConnectAsync(), h.ConnectAsync()
		holder.Send("H anna............ 1", "A#1 1 0 waited for", "A#2 1 0 lonely")
		waiter.Write("A 1 0 waited for\n")
		time.Sleep(time.Second)
		synctest.Wait()
		entries := h.Logs.FilterMessage("lease expired while others waited").All()
		if len(entries) != 1 {
			t.Fatalf("got %d expiry lines, want 1", len(entries))
		}
		fields := entries[0].ContextMap()
		if fields["key"] != "waited for" || fields["client"] != "anna............" || fields["waiters"] != int64(1) {
			t.Errorf("got fields %v, want the key, the holder and 1 waiter", fields)
		}
		if _, isText := fields["token"].(string); !isText {
			t.Errorf("got token %v as a number, want a string", fields["token"])
		}
	})
}

func TestRequestsAreNotLogged(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		before := h.Logs.Len()
		c := h.ConnectAsync()
		requests, _, _ := strings.Cut(conversation, "nonsense")
		c.Write(requests)
		synctest.Wait()
		for _, entry := range h.Logs.All()[before:] {
			t.Errorf("unexpected log line: %s", entry.Message)
		}
	})
}

func TestNoisyClientLogsOneLinePerEventAndMinute(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		minutes := effort.Of(2, 24) * 60
		h := hosttest.PatientHost(t)
		h.Options.Access, h.Options.Heartbeat = hosttest.OfficeRules(), time.Minute // A day of ticks is slow.
		h.Start()
		before := h.Logs.Len()
		for range minutes {
			for range 3 {
				stranger := h.ConnectAsync()
				stranger.Exchange("A 1 try payroll\nGET / HTTP/1.1\r\n\r\n")
				stranger.HangUp()
			}
			time.Sleep(time.Minute)
		}
		synctest.Wait() // The last minute ends right now.
		denied, malformed, left := h.Logged("access-denied"), h.Logged("protocol-error"), h.Logged("client-lines-left-out")
		if denied < minutes || denied > minutes+10 || malformed != denied || left < minutes-10 || left > minutes ||
			h.Logs.Len()-before != denied+malformed+left {
			t.Errorf("got %d denials, %d errors and %d summaries in %d lines; want one of each a minute", denied, malformed, left, h.Logs.Len()-before)
		}
		t.Logf("%d lines in %d minutes", h.Logs.Len()-before, minutes)
	})
}

func TestReloadReplacesLogger(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	settings := h.Settings()
	settings.Log = zap.NewNop()
	h.Node.Reconfigure(settings)
	before := h.Logs.Len()
	h.MustStop()
	if h.Logs.Len() != before {
		t.Error("the shutdown was logged to the old logger")
	}
}

// Without a limit, each new peers list would be logged.
func TestFlappingPeerDoesNotFloodLog(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	before := h.Logs.Len()
	for i := range 5000 {
		other.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{
			Role: role.Standby, Peers: []string{hosttest.SelfAddr, hosttest.PeerAddr, fmt.Sprintf("elsewhere:%d", i)},
		}})
	}
	if lines := h.Logs.Len() - before; lines < 10 || lines > 2*engine.MaxRoleLines {
		t.Errorf("got %d lines for 5000 changes, want at least 10 and at most twice the limit", lines)
	}
	if !h.Warned("lines-left-out") {
		t.Error("no warning about suppressed lines")
	}
}
