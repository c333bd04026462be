package replication

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/role"
)

func TestExpiryIsLoggedOnlyWithWaiters(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		holder, waiter := h.connectAsync(), h.connectAsync()
		holder.send("H anna............ 1", "A#1 1 0 waited for", "A#2 1 0 lonely")
		waiter.write("A 1 0 waited for\n")
		time.Sleep(time.Second)
		synctest.Wait()
		entries := h.logs.FilterMessage("lease expired while others waited").All()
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
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		before := h.logs.Len()
		c := h.connectAsync()
		requests, _, _ := strings.Cut(conversation, "nonsense")
		c.write(requests)
		synctest.Wait()
		for _, entry := range h.logs.All()[before:] {
			t.Errorf("unexpected log line: %s", entry.Message)
		}
	})
}

func TestNoisyClientLogsOneLinePerEventAndMinute(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		const minutes = 24 * 60
		h := patientHost(t)
		h.options.Access, h.options.Heartbeat = officeRules(), time.Minute // A day of ticks is slow.
		h.start()
		before := h.logs.Len()
		for range minutes {
			for range 3 {
				stranger := h.connectAsync()
				stranger.exchange("A 1 try payroll\nGET / HTTP/1.1\r\n\r\n")
				stranger.hangUp()
			}
			time.Sleep(time.Minute)
		}
		synctest.Wait() // The last minute ends right now.
		denied, malformed, left := h.logged("access-denied"), h.logged("protocol-error"), h.logged("client-lines-left-out")
		if denied < minutes || denied > minutes+10 || malformed != denied || left < minutes-10 || left > minutes ||
			h.logs.Len()-before != denied+malformed+left {
			t.Errorf("got %d denials, %d errors and %d summaries in %d lines; want one of each a minute", denied, malformed, left, h.logs.Len()-before)
		}
		t.Logf("%d lines a day", h.logs.Len()-before)
	})
}

func TestReloadReplacesLogger(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	settings := h.settings()
	settings.Log = zap.NewNop()
	h.node.Reconfigure(settings)
	before := h.logs.Len()
	h.mustStop()
	if h.logs.Len() != before {
		t.Error("the shutdown was logged to the old logger")
	}
}

// Without a limit, each new peers list would be logged.
func TestFlappingPeerDoesNotFloodLog(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	before := h.logs.Len()
	for i := range 5000 {
		other.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{
			Role: role.Standby, Peers: []string{selfAddr, peerAddr, fmt.Sprintf("elsewhere:%d", i)},
		}})
	}
	if lines := h.logs.Len() - before; lines < 10 || lines > 2*priority.MaxRoleLines {
		t.Errorf("got %d lines for 5000 changes, want at least 10 and at most twice the limit", lines)
	}
	if !h.warned("lines-left-out") {
		t.Error("no warning about suppressed lines")
	}
}
