package replication

import (
	"fmt"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// An unknown client can change its connection, its ID and the key for every attempt. It must not
// fill the disk, because that would block all clients.
func TestDenialsOfUnknownClientsAreSummarized(t *testing.T) {
	t.Parallel()
	const tries = 10 * maxStrangerKinds
	for name, try := range map[string]func(h *host, i int){
		"connect anew": func(h *host, i int) {
			stranger := h.connectFrom(fmt.Sprintf("192.0.2.1:%d", 1+i))
			stranger.exchange(fmt.Sprintf("H stranger-%08d 1 not-an-access-token-of-any\n", i))
			stranger.hangUp()
		},
		"ask for other keys": func(h *host, i int) {
			stranger := h.connectFrom(fmt.Sprintf("192.0.2.1:%d", 1+i))
			stranger.exchange(fmt.Sprintf("A 1 0 payroll/%d\n", i))
			stranger.hangUp()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T) {
				core, trail := observer.New(zap.InfoLevel)
				h := auditedHost(t, core)
				for i := range tries {
					try(h, i)
				}
				if err := h.stop(); err != nil {
					t.Fatal(err)
				}
				lines := trail.FilterMessage(auditDenied).All()
				counted := 0
				for _, line := range lines {
					count, is := line.ContextMap()["count"].(int64)
					if !is {
						count = 1
					}
					counted += int(count)
				}
				if counted != tries || len(lines) > maxStrangerKinds+1 {
					t.Errorf("got %d denials in %d lines, want %d in a bounded number of lines", counted, len(lines), tries)
				}
			})
		})
	}
}
