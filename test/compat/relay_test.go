package compat

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestRollingLockAPIAsksToUpgradeAnOldActiveNode(t *testing.T) {
	t.Parallel()
	eachMode(t, nil, func(t *testing.T, r *release, mode string) {
		site, program := ports.Free(t), r.program(t)
		cluster := clustertest.Start(t, clustertest.Config{
			Binaries: []string{program, program}, Options: "failback_delay 1h\nreplication " + mode,
			Configure: func(n *clustertest.Node, base string) string {
				if n.Binary != "" {
					return base
				}
				return base + "http://" + site + " {\nbind 127.0.0.1\nlock_api\n}\n"
			},
		})
		expect := func(status int, text string) {
			t.Helper()
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+site+"/k?lease=30s", nil)
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); response.StatusCode != status || !strings.Contains(string(body), text) {
				t.Errorf("got %s and %s, want the status %d and %q", response.Status, body, status, text)
			}
		}
		old, current := cluster.Nodes[0], cluster.Nodes[2]
		activate(t, cluster, old)
		before := len(old.Log())
		expect(http.StatusServiceUnavailable, "upgrade")
		for line := range strings.Lines(old.Log()[before:]) {
			// The line about the standby can come well after the status has shown it.
			if strings.Contains(line, current.Addr) && !strings.Contains(line, `"event":"standby-synced"`) {
				t.Errorf("the old node logged: %s", line)
			}
		}
		activate(t, cluster, current)
		expect(http.StatusOK, "token")
	})
}
