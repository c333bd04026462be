//go:build unix

package compat

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestRollingEarlierRivalKeepsOneHolderOfEachKey(t *testing.T) {
	t.Parallel()
	cluster, locks := rolledBack(t, 2, "failure_timeout 4s")
	old, current := cluster.Nodes[0], cluster.Nodes[1]
	current.Signal(syscall.SIGSTOP)
	awaitReply(t, old, "A 1 try probe", "A ")
	current.Signal(syscall.SIGCONT)
	cluster.AwaitInSync()
	wantHeld(t, old, locks[1:]...)
	awaitReply(t, old, "K "+locks[0].token+" 600 pool", "E K taken")
}

// The first node of the list is rolled back. It would take the active role from any other cluster.
func TestRollingEarlierNodeRedirectsToAQuorum(t *testing.T) {
	t.Parallel()
	program := firstRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Options: "replication quorum\nfailback_delay 1ms"})
	old := cluster.Nodes[0]
	old.Stop()
	logged := len(old.Log())
	old.Binary = program
	writeMode(cluster, old, "quorum", "sync")
	old.Start()
	cluster.AwaitActive(cluster.Nodes[1])
	awaitInStatus(t, cluster.Nodes[1], "it does not run replication quorum")
	// These clients learn the other addresses from the earlier node.
	clients := startMixedCallers(t, program, old.Addr)
	clients.wantFlawless()

	// It must not take over even if it notices the leader's death before the other voter does.
	leader, follower := cluster.Nodes[1], cluster.Nodes[2]
	follower.Signal(syscall.SIGSTOP)
	leader.Kill()
	poll.UntilNil(t, func() error {
		if !strings.Contains(old.Log()[logged:], "the active node is lost") {
			return errors.New("the earlier node has not noticed the leader's death")
		}
		return nil
	})
	follower.Signal(syscall.SIGCONT)
	awaitInStatus(t, follower, `"majority":false`)
	leader.Start()
	cluster.Active()
	if strings.Contains(old.Log()[logged:], "this node is active") {
		t.Error("the earlier node became active beside the quorum")
	}
}
