package clustertest

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestProcessRaisedLimitSurvivesAFailover(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, mode := range []string{"sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			cluster := Start(t, Config{Options: "replication " + mode})
			cluster.AwaitReplication(mode)
			active := cluster.Active()
			c := nodetest.Dial(t, active.Addr)
			tokens := []string{c.Acquire("600", "k")}
			for _, limit := range []string{"2", "3"} {
				c.Expect("K+raise="+limit+" "+tokens[0]+" 600 k", "K "+tokens[0]+" k")
				tokens = append(tokens, c.Acquire("600/9", "k"))
			}
			c.HangUp()

			active.Kill()
			c = nodetest.Dial(t, cluster.Active().Addr)
			defer c.HangUp()
			c.Expect("K "+tokens[0]+" 600 k", "K "+tokens[0]+" k")
			c.Expect("A 600/9 try k", "T k")
			for _, token := range tokens {
				c.Expect("R "+token+" k", "R "+token+" k")
			}
		})
	}
}
