package caddymodule

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// streamEvents returns the lines of an admin endpoint's event stream. The channel is closed when
// the stream ends.
func streamEvents(t *testing.T, admin string) <-chan string {
	t.Helper()
	var answer *http.Response
	poll.UntilNil(t, func() error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+admin+"/lock/events", http.NoBody)
		must(t, err)
		// A new client cannot reuse a connection to the previous endpoint.
		answer, err = (&http.Client{Transport: new(http.Transport)}).Do(r)
		if err == nil && answer.StatusCode != http.StatusOK {
			_ = answer.Body.Close()
			err = fmt.Errorf("event stream: got %s, want 200", answer.Status)
		}
		return err
	})
	lines := make(chan string, 1000)
	go func() {
		defer close(lines)
		defer func() { _ = answer.Body.Close() }()
		for text := bufio.NewScanner(answer.Body); text.Scan(); {
			select {
			case lines <- text.Text():
			case <-t.Context().Done():
				return
			}
		}
	}()
	return lines
}

// wantEvent waits for a line that contains part, or for the end of the stream if part is empty.
func wantEvent(t *testing.T, lines <-chan string, part string) {
	t.Helper()
	for late := time.After(testTimeout); ; {
		select {
		case line, ok := <-lines:
			switch {
			case !ok && part != "":
				t.Fatalf("the stream ended before %q", part)
			case !ok, part != "" && strings.Contains(line, part):
				return
			}
		case <-late:
			t.Fatalf("timed out waiting for %q", part)
		}
	}
}

// The old admin endpoint cannot shut down while a stream is open.
func TestEventStreamEndsWithAdminEndpoint(t *testing.T) {
	addr, admin := ports.Free(t), ports.Free(t)
	run(t, withAdmin(addr, admin, ""))
	s, old := nodetest.Dial(t, addr), streamEvents(t, admin)
	s.Acquire("60", "first")
	wantEvent(t, old, `"first"`)
	mustLoad(t, withAdmin(addr, admin, "max_lease 1h"))
	wantEvent(t, old, "")
	later := streamEvents(t, admin)
	s.Acquire("60", "second")
	wantEvent(t, later, `"second"`)
	stop(t)
	wantEvent(t, later, "")
}

// Caddy keeps the admin endpoint of a configuration that failed.
func TestEventStreamWorksAfterFailedReload(t *testing.T) {
	for _, in := range []string{"provision", "start"} {
		t.Run(in, func(t *testing.T) {
			addr, admin := ports.Free(t), ports.Free(t)
			run(t, withAdmin(addr, admin, ""))
			old := streamEvents(t, admin)
			config := fmt.Sprintf(`{"admin": {"listen": %q}, "apps": {"lock": {}, %s}}`, admin, failing(in))
			if err := caddy.Load([]byte(config), true); err == nil {
				t.Fatal("the configuration loaded, want an error")
			}
			wantEvent(t, old, "")
			later := streamEvents(t, admin)
			nodetest.Dial(t, addr).Acquire("60", "k")
			wantEvent(t, later, `"k"`)
		})
	}
}
