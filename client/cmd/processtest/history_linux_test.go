package processtest

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessHistoryTellsWhoEndedALockAndWhichDeployFailed(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	o.want(0, "release", "scripted", o.acquire("scripted"))
	o.want(1, "run", "deploy", "--note", "v2", "--", "false")

	o.acquire("staging")
	release := o.caddylock("release", "staging")
	release.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as an interactive shell starts it
	if shown, code := o.screenOfCommand(release, []string{"LOCK_NAME=", "SUDO_USER=bob"}, "y\n"); code != 0 {
		t.Fatalf("exit code %d: %s", code, shown)
	}

	o.expectAdmin(0, "history scripted", "nothing is recorded")
	o.expectAdmin(0, "history deploy", "failed", "exit code 1")
	o.expectAdmin(0, "history staging", `ended by "bob-`)
	story, _ := o.screenOf(nil, "", "history")
	wantParts(t, strings.Join(strings.Fields(story), " "), `and failed, with exit code 1; note: "v2"`, `until "bob-`)

	c := nodetest.Dial(t, o.addr)
	for i := range 105 {
		c.Call("R " + nodetest.TokenOf(t, c.Call(fmt.Sprintf("A+note=commit-%d 60 0 deploy", i))) + " deploy")
	}
	o.expectAdmin(0, "history deploy", "commit-104", "commit-103", "commit-55", "repeats", "exit code 1")
}

func TestProcessHistoryTellsOfTheOutageThatStoppedAJob(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	cluster := clustertest.Start(t, clustertest.Config{Options: "replication quorum\nfailure_timeout 3s"})
	leader := cluster.Active()
	standbys := cluster.Others(leader)
	for _, standby := range standbys {
		standby.Kill()
	}
	poll.Until(t, "the leader steps down", func() bool { return len(cluster.ActiveNodes()) == 0 })
	s.want(69, "run", "nightly", "--try", "--addr", leader.Addr, "--unavailable-after", "2s", "--", "true")

	for _, standby := range standbys {
		standby.Start()
	}
	cluster.AwaitInSync()
	poll.Until(t, "the history has the outage", func() bool {
		_, remarks := s.want(0, "history", "nightly", "--address", leader.Admin())
		return strings.Contains(remarks, "no node could grant locks from ")
	})
}
