package compat

import (
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestRollingLockAPIAsksToUpgradeAnOldActiveNode(t *testing.T) {
	t.Parallel()
	eachMode(t, before("0.3"), func(t *testing.T, r *release, mode string) {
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
			fetch(t, http.MethodPost, site+"/k?lease=30s", "").want(t, status, text)
		}
		old, current := cluster.Nodes[0], cluster.Nodes[2]
		activate(t, cluster, old)
		logged := len(old.Log())
		expect(http.StatusServiceUnavailable, "upgrade")
		for line := range strings.Lines(old.Log()[logged:]) {
			// The line about the standby can come well after the status has shown it.
			if strings.Contains(line, current.Addr) && !strings.Contains(line, `"event":"standby-synced"`) {
				t.Errorf("the old node logged: %s", line)
			}
		}
		activate(t, cluster, current)
		expect(http.StatusOK, "token")
	})
}

// A retry may reach a node of another release, which must derive the same acquire from it.
func TestRollingHTTPLocksWorkThroughAStandbyOfAnotherRelease(t *testing.T) {
	t.Parallel()
	eachRelease(t, since("0.3"), func(t *testing.T, r *release) {
		sites := make(map[*clustertest.Node]string)
		// Start would take the client of the directive for a leak.
		cluster := clustertest.New(t, clustertest.Config{
			Size: 2, Binaries: []string{r.program(t)}, Options: "failback_delay 1h",
			Configure: func(n *clustertest.Node, base string) string {
				sites[n] = ports.Free(t)
				return base + lockSite(sites[n])
			},
		})
		startAll(cluster)
		for _, site := range sites {
			nodetest.Dial(t, site).HangUp() // The site may start after the lock listener.
		}

		for _, active := range cluster.Nodes {
			activate(t, cluster, active)
			standby := sites[cluster.Others(active)[0]]
			acquire := func(site string) answer {
				return fetch(t, http.MethodPost, site+"/locks/page?lease=10m&wait=20s", "", "Idempotency-Key: "+active.Addr)
			}

			granted := acquire(standby)
			granted.want(t, http.StatusOK, "token")
			token := granted.header.Get("Fencing-Token")
			nodetest.Dial(t, active.Addr).ExpectHolder(token, "page")
			acquire(sites[active]).want(t, http.StatusOK, token)
			fetch(t, http.MethodGet, standby+"/exclusive", "").want(t, http.StatusTooManyRequests, "")

			fetch(t, http.MethodDelete, standby+"/locks/page?token="+token, "").want(t, http.StatusNoContent, "")
			fetch(t, http.MethodGet, standby+"/exclusive", "").want(t, http.StatusOK, "key=page")
		}
	})
}
