package clustertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

const quorumOptions = "replication quorum\nfailback_delay 1h"

// wantStatus waits until "caddy lock status" prints the texts, wherever it wraps its lines.
func (n *Node) wantStatus(texts ...string) {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error {
		printed, _ := n.lock("status")
		return containsAll(printed, texts...)
	})
}

// wantLogged waits until the node's log has the texts.
func (n *Node) wantLogged(texts ...string) {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error { return containsAll(n.Log(), texts...) })
}

func containsAll(printed string, texts ...string) error {
	unwrapped := strings.Join(strings.Fields(printed), " ")
	for _, text := range texts {
		if !strings.Contains(unwrapped, text) {
			return fmt.Errorf("%q is missing in:\n%s", text, printed)
		}
	}
	return nil
}

// wantExit runs a caddy subcommand against the node, and checks its exit code and its output.
func (n *Node) wantExit(code int, args []string, texts ...string) {
	n.tb.Helper()
	cmd := n.Command(append(args, "--address", n.Admin())...)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited || cmd.ProcessState.ExitCode() != code {
		n.tb.Fatalf("caddy %v: got %v, want exit code %d:\n%s", args, err, code, out)
	}
	if err := containsAll(string(out), texts...); err != nil {
		n.tb.Errorf("caddy %v: %v", args, err)
	}
}

// mustHold acquires a key whose lease outlasts the test.
func mustHold(t *testing.T, key string, addrs ...string) *client.Lock {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	l, err := NewClient(t, addrs...).Acquire(ctx, key, client.WithLease(10*Timeout))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// wantStillHeld checks that the active node still knows a lock.
func wantStillHeld(t *testing.T, l *client.Lock) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	if err := l.Renew(ctx, 10*Timeout); err != nil {
		t.Errorf("renewing %s: %v", l.Key(), err)
	}
}

func TestProcessQuorumLosesNothingWhenItsLeaderIsKilled(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	callers := Call(t, cluster.Addrs()...)
	for range 2 {
		leader := cluster.Active()
		leader.Kill()
		callers.AwaitGrants()
		cluster.Active().wantStatus("2 of 3 voters reachable", "one more failure stops the service")
		leader.Start()
		cluster.AwaitInSync()
	}
	callers.Stop().wantFlawless(t)
}

func TestProcessQuorumNeedsAllNodesForItsFirstStart(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	for _, n := range cluster.Nodes {
		n.Kill()
		if err := os.RemoveAll(n.DataDir()); err != nil {
			t.Fatal(err)
		}
	}
	first, late := cluster.Nodes[0], cluster.Nodes[2]
	for _, n := range cluster.Others(late) {
		n.Start()
	}
	first.wantStatus("not in a quorum yet", "the first start needs all nodes: "+late.Addr+" is unreachable")
	late.Start()
	cluster.AwaitInSync()
}

func TestProcessQuorumMinorityGrantsNothing(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions + "\nfailure_timeout 2s"})
	held := mustHold(t, "held", cluster.Addrs()...)
	last := cluster.Active()
	for _, n := range cluster.Others(last) {
		n.Kill()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if l, err := NewClient(t, last.Addr).Acquire(ctx, "free"); err == nil {
		t.Errorf("a node without a majority granted token %d", l.Token())
	}
	last.wantStatus("no majority, so this node grants no locks", "1 of 3 voters reachable", "waiting for the quorum", "recover --help")
	last.wantLogged(`"event":"quorum-lost"`)
	if err := containsAll(last.metrics(), "caddy_lock_quorum_majority_lost 1", "caddy_lock_quorum_reachable_voters 1"); err != nil {
		t.Error(err)
	}

	cluster.Others(last)[0].Start()
	wantStillHeld(t, held)
	last.wantLogged(`"event":"quorum-reached"`)
	poll.UntilNil(t, func() error { return containsAll(last.metrics(), "caddy_lock_quorum_majority_lost 0") })
}

func TestProcessQuorumIsRecoveredAndItsOldNodesReturn(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts or reloads many processes")
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	before := mustHold(t, "before", cluster.Addrs()...)
	last := cluster.Active()
	gone := cluster.Others(last)
	last.wantExit(cli.ExitRefused, []string{"lock", "recover", "--yes"}, "the majority is not lost")
	for _, n := range gone {
		n.Kill()
	}
	last.wantStatus("no majority", "1 of 3 voters reachable")
	last.wantExit(cli.ExitRefused, []string{"lock", "recover"}, "would become the only voter", gone[0].Addr, gone[1].Addr, "1 holder", "nothing was changed")
	last.wantStatus("no majority")
	last.wantExit(0, []string{"lock", "recover", "--yes"}, "is now the only voter")
	after := mustHold(t, "after", cluster.Addrs()...)
	if after.Token() <= before.Token() {
		t.Errorf("got token %d after the recovery, want more than %d", after.Token(), before.Token())
	}
	last.wantStatus("1 of 1 voters reachable")

	// One at a time, because two old nodes are a majority of the old cluster.
	callers := Call(t, cluster.Addrs()...)
	for _, n := range gone {
		n.Start()
		cluster.AwaitInSync()
		n.wantLogged(`"event":"quorum-rejoined"`)
	}
	gone[0].wantStatus("3 of 3 voters reachable")
	last.Kill()
	callers.AwaitGrants()
	wantStillHeld(t, before)
	wantStillHeld(t, after)
	callers.Stop().wantFlawless(t)
}

func TestProcessQuorumIsDrainedAndHandsOff(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	callers := Call(t, cluster.Addrs()...)
	first := cluster.Active()
	first.wantExit(0, []string{"lock", "drain", "--wait", Timeout.String()}, " is active")
	cluster.AwaitInSync()
	second := cluster.Active()
	if second == first {
		t.Fatal("the drained node is still active")
	}
	callers.AwaitGrants()
	poll.UntilNil(t, func() error { // It is refused while the standby is behind.
		_, err := second.lock("handoff", "--to", first.Addr)
		return err
	})
	cluster.AwaitActive(first)
	first.Stop()
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}

func TestProcessQuorumKeepsAForcedRelease(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	stuck := mustHold(t, "deploy", cluster.Addrs()...)
	leader := cluster.Active()
	args := []string{"lock", "force-release", "deploy", "--token", fmt.Sprint(stuck.Token())}
	cluster.Others(leader)[0].wantExit(cli.ExitRefused, args, leader.Addr+" is")
	leader.wantExit(0, args)
	leader.Kill()
	if next := mustHold(t, "deploy", cluster.Addrs()...); next.Token() <= stuck.Token() {
		t.Errorf("got token %d, want more than %d", next.Token(), stuck.Token())
	}
}

func TestProcessQuorumNodeNeedsAWritableDataDirectory(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	callers := Call(t, cluster.Addrs()...)
	n := cluster.Others(cluster.Active())[0]
	n.Stop()
	// A file in place of the directory stops root too, unlike permissions.
	journal := filepath.Join(n.DataDir(), "lock", "journal")
	if err := errors.Join(os.RemoveAll(journal), os.WriteFile(journal, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	if n.server.Wait() == 0 {
		t.Error("got exit code 0 from a refused start")
	}
	n.wantLogged("replication quorum ", journal, "not a directory")

	if err := os.Remove(journal); err != nil {
		t.Fatal(err)
	}
	n.Start()
	cluster.AwaitInSync()
	cluster.Active().wantLogged(`"event":"member-promoted"`)
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
