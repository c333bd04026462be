package compat

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// seededJobs is what seedJobs leaves.
var seededJobs = []string{"declared: on time, exit code 0, every 2e+09", "failing: failing, exit code 3, every 2e+09"}

// seedJobs declares and runs three jobs, of which one fails and one is retired. Their interval lasts for decades.
func seedJobs(t *testing.T, node *clustertest.Node) {
	t.Helper()
	c := nodetest.Dial(t, node.Addr)
	c.Call("H cron.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	for key, outcome := range map[string]string{"declared": "ok", "failing": "3", "retired": "3"} {
		token := c.Acquire("600", key)
		c.Expect("Q+monitor=2000000000 "+key, "Q 0 0 0 "+key)
		c.Call("R+final+outcome=" + outcome + " " + token + " " + key)
	}
	c.Expect("Q+monitor=off retired", "Q 0 0 0 retired")
	c.HangUp()
}

// monitoredJob is a job in /lock/status.
type monitoredJob struct {
	Key, State  string
	Interval    float64
	ExitCode    int `json:"exit_code"`
	Since       time.Time
	LastGrant   time.Time `json:"last_grant"`
	LastSuccess time.Time `json:"last_success"`
	LastFailure time.Time `json:"last_failure"`
}

// awaitJobs waits until the node shows these jobs, and returns the times of their runs.
func awaitJobs(t *testing.T, node *clustertest.Node, want []string) (times string) {
	t.Helper()
	poll.UntilNil(t, func() error {
		var status struct{ Monitored []monitoredJob }
		getJSON(t, node, "/lock/status", &status)
		slices.SortFunc(status.Monitored, func(a, b monitoredJob) int { return strings.Compare(a.Key, b.Key) })

		var got []string
		times = ""
		for _, job := range status.Monitored {
			got = append(got, fmt.Sprintf("%s: %s, exit code %d, every %g", job.Key, job.State, job.ExitCode, job.Interval))
			times += fmt.Sprintln(job.Key, job.LastGrant.UTC(), job.LastSuccess.UTC(), job.LastFailure.UTC())
			if job.LastGrant.IsZero() {
				times += fmt.Sprintln(job.Key, "is expected since", job.Since.UTC())
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got the jobs %q, want %q", got, want)
		}
		return nil
	})
	return times
}

func stageJobs(t *testing.T, cluster *clustertest.Cluster) string {
	node := cluster.Nodes[0]
	seedJobs(t, node)
	times := awaitJobs(t, node, seededJobs)
	node.Stop()
	return times
}

func checkKnowsTheJobs(t *testing.T, cluster *clustertest.Cluster, want string) {
	startAll(cluster)
	if got := awaitJobs(t, cluster.Nodes[0], seededJobs); got != want {
		t.Errorf("got the runs\n%swant\n%s", got, want)
	}
}

// jobs records how the protocol, the commands and the admin API declare, show and retire jobs.
func (p *prober) jobs() {
	node := clustertest.Start(p.t, clustertest.Config{Size: 1, Options: options + "\nmonitor configured"}).Nodes[0]
	single := &prober{t: p.t, found: p.found, active: node}
	seedJobs(p.t, node)
	p.request(node, http.MethodGet, "/lock/status", "")
	single.command("status")
	p.metrics(node)

	single.converse("Q+monitor=60 k", "Q+monitor=off k", "Q+monitor=off unknown", "Q+monitor=off configured")
	single.converse("A 30 try unused", "Q+monitor=60+outcome=unstarted unused", "R+outcome=unstarted TOKEN unused", "Q+monitor=off unused")
	for _, args := range []string{"run nightly --monitor 25h -- true", "status --check-jobs", "unmonitor nightly", "unmonitor configured"} {
		p.found.add("caddy lock %s: exit code %d", args, p.exitCode(single.lock(args)))
	}
}

func TestRollingHandoffKeepsTheDeclaredJobs(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, from, to string) {
		cluster := clustertest.Start(t, clustertest.Config{Size: 2, Binaries: []string{from, to}, Options: options + "\nfailback_delay 1h"})
		activate(t, cluster, cluster.Nodes[0])
		seedJobs(t, cluster.Nodes[0])
		activate(t, cluster, cluster.Nodes[1])
		awaitJobs(t, cluster.Nodes[1], seededJobs)
	})
}

func TestRollingBackKeepsTheDeclaredJobs(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, singleNode(""))
	times := stageJobs(t, cluster)
	cluster.Nodes[0].Binary = program
	checkKnowsTheJobs(t, cluster, times)
}
