package compat

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestRollingHistoryOutlastsARollbackAndNamesAnEarlierNodesTime(t *testing.T) {
	t.Parallel()
	eachMode(t, releases, func(t *testing.T, r *release, mode string) {
		cluster := clustertest.Start(t, clustertest.Config{Binaries: []string{r.program(t)}, Options: "failback_delay 1h\nreplication " + mode})
		earlier, recorder, asked := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]

		activate(t, cluster, recorder)
		c := nodetest.Dial(t, recorder.Addr)
		c.Call("R+final+outcome=3 " + c.Acquire("60", "job") + " job")
		c.HangUp()

		replace(cluster, recorder, r.program(t))
		replace(cluster, recorder, "")
		activate(t, cluster, earlier)

		poll.UntilNil(t, func() error {
			var past adminapi.History
			getJSON(t, asked, "/lock/history", &past)
			gap := past.Unknown[len(past.Unknown)-1]
			if len(past.Records) != 1 || past.Records[0].ExitCode != 3 || gap.Node != earlier.Addr || gap.Reason != adminapi.GapTooOld || !gap.Until.IsZero() {
				return fmt.Errorf("got %+v, want the run, and that the time of %s is unknown", past, earlier.Addr)
			}
			return nil
		})

		var keys adminapi.Page
		getJSON(t, asked, "/lock/keys", &keys)
		if !keys.WaitersIncomplete {
			t.Errorf("got %+v, want the standby's copy", keys)
		}
	})
}
