package audit_test

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestRepeatedDenialsAreSummarized(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		other := h.Connect()
		tries := 0
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			backup := h.Connect() // a program in a restart loop
			backup.Call(fmt.Sprintf("H anna.......%05d 1 %s", tries, hosttest.BackupToken))
			backup.Call("A 1 0 payroll")
			backup.HangUp()
			tries++
		}
		other.Call("A 1 0 payroll")
		h.MustStop()
		counted, lines := 0, 0
		for _, line := range trail.FilterMessage("denied").All() {
			fields := line.ContextMap()
			switch count, is := fields["count"].(int64); {
			case fields["identity"] == "":
			case is:
				lines, counted = lines+1, counted+int(count)
			default:
				lines, counted = lines+1, counted+1
			}
		}
		if counted != tries || lines > 10 {
			t.Errorf("got %d denials in %d lines, want %d in at most 10 lines", counted, lines, tries)
		}
		if n := trail.FilterMessage("denied").FilterField(zap.String("identity", "")).Len(); n != 1 {
			t.Errorf("got %d denials for the other client, want 1", n)
		}
	})
}

func TestAuditTrailNamesEveryDeniedKey(t *testing.T) {
	t.Parallel()
	const keys = 3000 // three times the kinds of denials that the trail tracks
	hosttest.Bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup := h.Connect()
		backup.Call("H anna............ 1 " + hosttest.BackupToken)
		for i := range keys {
			backup.Call(fmt.Sprintf("A 1 0 payroll/%d", i))
			backup.Call(fmt.Sprintf("A 1 0 payroll/%d", i))
		}
		h.MustStop()
		lines := make(map[any]int)
		for _, line := range trail.All() {
			lines[line.ContextMap()["key"]]++
		}
		for i := range keys {
			if n := lines[fmt.Sprintf("payroll/%d", i)]; n != 2 {
				t.Fatalf("got %d lines for payroll/%d, want 2", n, i)
			}
		}
	})
}

// An unknown client can change its connection, its ID and the key for every attempt. It must not
// fill the disk, because that would block all clients.
func TestDenialsOfUnknownClientsAreSummarized(t *testing.T) {
	t.Parallel()
	const maxAnonymousKinds = 100 // the limit of package audit
	const tries = 10 * maxAnonymousKinds
	for name, try := range map[string]func(h *hosttest.Host, i int){
		"new client IDs": func(h *hosttest.Host, i int) {
			stranger := h.ConnectFrom(fmt.Sprintf("192.0.2.1:%d", 1+i))
			stranger.Exchange(fmt.Sprintf("H stranger-%08d 1 not-an-access-token-of-any\n", i))
			stranger.HangUp()
		},
		"new keys": func(h *hosttest.Host, i int) {
			stranger := h.ConnectFrom(fmt.Sprintf("192.0.2.1:%d", 1+i))
			stranger.Exchange(fmt.Sprintf("A 1 0 payroll/%d\n", i))
			stranger.HangUp()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				core, trail := observer.New(zap.InfoLevel)
				h := auditedHost(t, core)
				for i := range tries {
					try(h, i)
				}
				h.MustStop()
				lines := trail.FilterMessage("denied").All()
				counted := 0
				for _, line := range lines {
					count, is := line.ContextMap()["count"].(int64)
					if !is {
						count = 1
					}
					counted += int(count)
				}
				if counted != tries || len(lines) > maxAnonymousKinds+1 {
					t.Errorf("got %d denials in %d lines, want %d in a bounded number of lines", counted, len(lines), tries)
				}
			})
		})
	}
}
