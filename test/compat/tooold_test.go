//go:build unix

package compat

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// tooOld is the last release whose nodes the current ones refuse.
var tooOld = since("0.3")[0]

// An operator upgrades one standby, and then the active node fails. The remedy in the status must keep the lock,
// also if the standby runs on meanwhile.
func TestRollingNodeNeverTakesOverFromATooOldRelease(t *testing.T) {
	t.Parallel()
	t.Run("crash", func(t *testing.T) {
		t.Parallel()
		eachMode(t, func(t *testing.T, mode string) {
			failTooOldNode(t, mode, (*clustertest.Node).Kill, (*clustertest.Node).Start, true)
		})
	})
	t.Run("freeze", func(t *testing.T) {
		t.Parallel()
		freeze := func(n *clustertest.Node) { n.Signal(syscall.SIGSTOP) }
		thaw := func(n *clustertest.Node) { n.Signal(syscall.SIGCONT) }
		eachMode(t, func(t *testing.T, mode string) { failTooOldNode(t, mode, freeze, thaw, false) })
	})
}

func failTooOldNode(t *testing.T, mode string, fail, revive func(*clustertest.Node), restartsCurrent bool) {
	program := tooOld.program(t)
	config := clustertest.Config{Size: 2, Binaries: []string{program, program, program}, Options: "failback_delay 1h\nreplication " + mode}
	if mode == "quorum" {
		config.Size = 3
	}
	cluster := clustertest.Start(t, config)
	old, current := cluster.Nodes[0], cluster.Nodes[1]
	activate(t, cluster, old)

	current.Stop()
	current.Binary = ""
	logged := len(current.Log())
	current.Start()
	awaitInStatus(t, current, "it runs release 0.3 or earlier")
	held := heldLock{"held", nodetest.Dial(t, old.Addr).Acquire("600", "held")}

	fail(old)
	c := nodetest.Dial(t, current.Addr)
	poll.Until(t, "a request has waited in vain for an active node", func() bool {
		reply := c.Call("A 600 try held")
		if strings.HasPrefix(reply, "A ") {
			t.Fatalf("the current node has granted the held key: %s", reply)
		}
		return reply == "E A not-ready held"
	})
	if log := current.Log()[logged:]; strings.Contains(log, "this node is active") {
		t.Fatalf("the current node has taken over:\n%s", log)
	}

	revive(old)
	poll.Until(t, "an old node is active again", func() bool { return len(cluster.ActiveNodes()) == 1 })
	wantHeld(t, cluster.ActiveNodes()[0], held)

	stopped := cluster.Nodes
	if !restartsCurrent {
		stopped = slices.Delete(slices.Clone(stopped), 1, 2)
	}
	for _, node := range stopped {
		node.Stop()
		node.Binary = ""
	}
	for _, node := range stopped {
		node.Start()
	}
	cluster.AwaitInSync()
	wantHeld(t, cluster.Active(), held)
}
