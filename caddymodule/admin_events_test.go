package caddymodule

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/clustertest"
)

// withAdmin is plain with an admin endpoint.
func withAdmin(addr, admin, lockOptions string) string {
	return strings.Replace(plain(addr, lockOptions), "admin off", "admin "+admin, 1)
}

// events reads the stream of events of an admin endpoint. The channel has the lines and
// is closed with the stream.
func events(t *testing.T, admin string) <-chan string {
	t.Helper()
	var answer *http.Response
	eventually(t, func() error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+admin+"/lock/events", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		// A client of its own has no connection left from a server that has gone.
		answer, err = (&http.Client{Transport: new(http.Transport)}).Do(r)
		if err == nil && answer.StatusCode != http.StatusOK {
			_ = answer.Body.Close()
			err = fmt.Errorf("events are answered with %s", answer.Status)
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

// wantTold waits for a line; "" is the end of the stream.
func wantTold(t *testing.T, lines <-chan string, part string) {
	t.Helper()
	for late := time.After(patience); ; {
		select {
		case line, ok := <-lines:
			switch {
			case !ok && part != "":
				t.Fatalf("the stream has ended, and %q was not told", part)
			case !ok, part != "" && strings.Contains(line, part):
				return
			}
		case <-late:
			t.Fatalf("%q is not told", part)
		}
	}
}

// An old admin endpoint waits for its requests.
func TestEventsEndWithTheAdminEndpointThatTellsThem(t *testing.T) {
	addr, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, withAdmin(addr, admin, ""))
	s, old := speak(t, addr), events(t, admin)
	s.acquire("first", "60")
	wantTold(t, old, `"first"`)
	mustLoad(t, withAdmin(addr, admin, "max_lease 1h"))
	wantTold(t, old, "")
	later := events(t, admin)
	s.acquire("second", "60")
	wantTold(t, later, `"second"`)
	stop(t)
	wantTold(t, later, "")
}

// Caddy keeps the admin endpoint of a configuration that failed.
func TestEventsAreToldAfterAConfigurationThatFailed(t *testing.T) {
	for _, in := range []string{"provision", "start"} {
		t.Run(in, func(t *testing.T) {
			addr, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
			run(t, withAdmin(addr, admin, ""))
			old := events(t, admin)
			config := fmt.Sprintf(`{"admin": {"listen": %q}, "apps": {"lock": {}, %s}}`, admin, failing(in))
			if err := caddy.Load([]byte(config), true); err == nil {
				t.Fatal("the configuration does not fail")
			}
			wantTold(t, old, "")
			later := events(t, admin)
			speak(t, addr).acquire("k", "60")
			wantTold(t, later, `"k"`)
		})
	}
}
