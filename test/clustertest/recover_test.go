package clustertest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// awaitPrinted waits until an operator command prints all parts.
func (n *Node) awaitPrinted(t *testing.T, command string, parts ...string) {
	t.Helper()
	poll.UntilNil(t, func() error {
		out, _ := n.Command("lock", command, "--address", n.Admin()).CombinedOutput()
		for _, part := range parts {
			if !strings.Contains(string(out), part) {
				return fmt.Errorf("%s does not print %q:\n%s", command, part, out)
			}
		}
		return nil
	})
}

func TestProcessOperatorRecoversLostMajority(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: "replication quorum"})
	survivor := cluster.Active()
	others := cluster.Others(survivor)
	survivor.awaitPrinted(t, "status", "replication quorum: 3 of 3 voters reachable, 2 needed")
	if out, err := survivor.Command("lock", "acquire", "kept/key", "--addr", survivor.Addr, "--lease", "10m").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	others[0].Kill()
	survivor.awaitPrinted(t, "status", "one more failure stops the service")
	others[1].Kill()
	survivor.awaitPrinted(t, "status", "no majority")
	survivor.awaitPrinted(t, "recover", others[0].Addr, others[1].Addr, "locks kept: 1 holder", "nothing was changed")
	if !strings.Contains(survivor.metrics(), "caddy_lock_quorum_majority_lost 1\n") {
		t.Error("the metrics show no lost majority after the dry run")
	}

	survivor.Run("lock", "recover", "--yes")
	survivor.awaitPrinted(t, "status", survivor.Addr+" is active", "1 of 1 voters")
	survivor.awaitPrinted(t, "ls", "kept/key")
}

var lockBlock = regexp.MustCompile(`(?s)\tlock \{.*?\}`)

func TestProcessWithoutItsLockBlockServesOnlyAfterRecovery(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	n := cluster.Active()
	held := mustHold(t, "held", n.Addr)
	for _, node := range cluster.Nodes {
		node.Kill()
	}
	n.Write(lockBlock.ReplaceAllString(cluster.Config(n), ""))
	n.Start()
	n.wantStatus("this node grants no locks", "its configuration lists no peers")
	n.wantLogged("its configuration lists no peers")
	n.Reload()

	n.Run("lock", "recover", "--yes")
	n.wantStatus("single node")
	wantStillHeld(t, held)
	if next := mustHold(t, "next", n.Addr); next.Token() <= held.Token() {
		t.Errorf("got token %d after %d", next.Token(), held.Token())
	}
}
