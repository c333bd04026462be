package compat

import (
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// unstartedJobs is what seedUnstartedJobs leaves.
var unstartedJobs = []string{
	"gave-up: no run yet, exit code 0, every 2e+09",
	"new: no run yet, exit code 0, every 2e+09",
	"skipped: on time, exit code 0, every 2e+09",
}

// seedUnstartedJobs declares two jobs before their first run. A third runs once, and then skips a run because
// its second key is taken. It returns the times that the node then shows.
func seedUnstartedJobs(t *testing.T, node *clustertest.Node) (times string) {
	t.Helper()
	c := nodetest.Dial(t, node.Addr)
	c.Call("H cron.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	c.Expect("Q+monitor=2000000000 new", "Q 0 0 0 new")

	token := c.Acquire("600", "gave-up")
	c.Expect("Q+monitor=2000000000+outcome=unstarted gave-up", "Q 0 0 0 gave-up")
	c.Call("R+final+outcome=unstarted " + token + " gave-up")

	p := &prober{t: t, active: node}
	run := func(want int) {
		if got := p.exitCode(p.lock("run skipped --and taken --try --monitor 2000000000s -- true")); got != want {
			t.Fatalf("run exited with %d, want %d", got, want)
		}
	}
	run(0)
	token = c.Acquire("600", "taken")
	run(75)
	c.Release(token, "taken")
	c.HangUp()

	var status struct{ Monitored []monitoredJob }
	getJSON(t, node, "/lock/status", &status)
	for _, job := range status.Monitored {
		if job.LastGrant.After(job.LastSuccess) {
			t.Fatalf("an unused grant counts as a run: %+v", job)
		}
	}
	return awaitJobs(t, node, unstartedJobs)
}

func stageUnstartedJobs(t *testing.T, cluster *clustertest.Cluster) string {
	times := seedUnstartedJobs(t, cluster.Nodes[0])
	cluster.Nodes[0].Stop()
	return times
}

func checkCountsOnlyRuns(t *testing.T, cluster *clustertest.Cluster, want string) {
	startAll(cluster)
	if got := awaitJobs(t, cluster.Nodes[0], unstartedJobs); got != want {
		t.Errorf("got the runs\n%swant\n%s", got, want)
	}
}

func TestRollingBackTakesNoSkipForARun(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, singleNode(""))
	times := stageUnstartedJobs(t, cluster)
	cluster.Nodes[0].Binary = program
	checkCountsOnlyRuns(t, cluster, times)
}
