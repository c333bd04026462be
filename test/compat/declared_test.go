package compat

import (
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestRollingEarlierNodeIgnoresADeclaredJobWhoseGrantsStillCount(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	eachMode(t, releases[len(releases)-1:], func(t *testing.T, r *release, mode string) {
		config := clustertest.Config{Size: 3, Binaries: []string{"", r.program(t)}, Options: "failback_delay 1h\nreplication " + mode}
		cluster := clustertest.Start(t, config)
		current, earlier := cluster.Nodes[0], cluster.Nodes[1]
		activate(t, cluster, current)
		nodetest.Dial(t, current.Addr).Expect("Q+monitor=3600 job", "Q 0 0 0 job")

		activate(t, cluster, earlier)
		nodetest.Dial(t, earlier.Addr).Acquire("3600", "job")
		poll.Until(t, "the current node knows of the run", func() bool {
			status, _ := current.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/status", "")
			return strings.Contains(status, `"last_grant":"`)
		})
	})
}
