package clustertest

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// lock runs a subcommand of "caddy lock" against the node and returns its output.
func (n *Node) lock(args ...string) (printed string, err error) {
	n.tb.Helper()
	out, err := n.Command(append(append([]string{"lock"}, args...), "--address", n.Admin())...).CombinedOutput()
	return string(out), err
}

// wantPrinted repeats a subcommand until its output contains all the texts.
func (n *Node) wantPrinted(args []string, texts ...string) {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error {
		printed, err := n.lock(args...)
		for _, text := range texts {
			if !strings.Contains(printed, text) {
				return fmt.Errorf("caddy lock %v does not print %q (%v):\n%s", args, text, err, printed)
			}
		}
		return nil
	})
}

// events starts "caddy lock events" and returns a function that reads its output so far.
func (n *Node) events(args ...string) (printed func() string) {
	n.tb.Helper()
	out, err := os.Create(n.Path("events"))
	if err != nil {
		n.tb.Fatal(err)
	}
	defer out.Close()
	cmd := n.Command(append([]string{"lock", "events", "--address", n.Admin()}, args...)...)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		n.tb.Fatal(err)
	}
	n.tb.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return func() string {
		text, _ := os.ReadFile(n.Path("events"))
		return string(text)
	}
}

// An operator finds a stuck lock and releases it by force, without disturbing other clients.
func TestProcessOperatorInspectsAndForceReleases(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	callers.AwaitGrants()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	holder, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "deploy", client.WithLease(Timeout))
	if err != nil {
		t.Fatal(err)
	}
	queue := enqueueWaiters(ctx, t, cluster.Addrs(), "deploy", 3)
	active := cluster.Active()
	standby := cluster.Others(active)[0]
	token := fmt.Sprint(holder.Token())

	for _, n := range cluster.Nodes {
		n.wantPrinted([]string{"status"}, n.Addr+" is ", "deploy ", cluster.Nodes[0].Addr+" ", cluster.Nodes[1].Addr+" ", cluster.Nodes[2].Addr+" ")
	}
	standby.wantPrinted([]string{"show", "deploy"}, token, "waiters   3", standby.Addr+" is standby; "+active.Addr+" is active")
	if printed, err := standby.lock("force-release", "deploy", "--token", token); err == nil || !strings.Contains(printed, active.Addr+" is") {
		t.Errorf("force-release on a standby: got %v, %q, want an error that names the active node", err, printed)
	}

	printed := active.events("--kinds", "notable")
	if out, err := active.lock("force-release", "deploy", "--token", token); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	queue.wantOrder(ctx)
	active.HandOff()
	poll.UntilNil(t, func() error {
		output := printed()
		forced, moved := strings.Index(output, " forced   deploy "), strings.LastIndex(output, "this node is standby; active is ")
		if forced < 0 || moved < forced {
			return fmt.Errorf("want a forced release and then a handoff, got\n%s", output)
		}
		return nil
	})
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
