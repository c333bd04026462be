package compat

import (
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// A retry may reach a node of another release, which must derive the same acquire from it.
func TestRollingHTTPLocksWorkThroughAStandbyOfAnotherRelease(t *testing.T) {
	t.Parallel()
	sites := make(map[*clustertest.Node]string)
	// Start would take the client of the directive for a leak.
	cluster := clustertest.New(t, clustertest.Config{
		Size: 2, Binaries: []string{lastRelease.program(t)}, Options: "failback_delay 1h",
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
}
