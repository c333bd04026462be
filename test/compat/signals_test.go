//go:build unix

package compat

import (
	"syscall"
	"testing"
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
