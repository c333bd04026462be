package clustertest

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
)

// lock runs a subcommand of "caddy lock" that asks the node, and returns all it prints.
func (n *Node) lock(args ...string) (printed string, err error) {
	n.tb.Helper()
	out, err := n.Command(append(append([]string{"lock"}, args...), "--address", n.Admin())...).CombinedOutput()
	return string(out), err
}

// wantPrinted runs a subcommand until it prints all of some texts.
func (n *Node) wantPrinted(args []string, texts ...string) {
	n.tb.Helper()
	Eventually(n.tb, func() error {
		printed, err := n.lock(args...)
		for _, text := range texts {
			if !strings.Contains(printed, text) {
				return fmt.Errorf("caddy lock %v does not print %q (%v):\n%s", args, text, err, printed)
			}
		}
		return nil
	})
}

// events starts "caddy lock events", and returns what has been printed.
func (n *Node) events(args ...string) (printed func() string) {
	n.tb.Helper()
	out, err := os.Create(n.path("events"))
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
		text, _ := os.ReadFile(n.path("events"))
		return string(text)
	}
}

// What an operator does at night, while others go on working.
func TestProcessesTellWhoHoldsWhatAndGiveItToTheNext(t *testing.T) {
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	callers.AwaitGrants()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	holder, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "deploy", client.WithLease(Patience))
	if err != nil {
		t.Fatal(err)
	}
	queue := lineUp(ctx, t, cluster.Addrs(), "deploy", 3)
	active := cluster.Active()
	standby := cluster.Others(active)[0]
	token := fmt.Sprint(holder.Token())

	for _, n := range cluster.Nodes {
		n.wantPrinted([]string{"status"}, n.Addr+" is ", "deploy ", cluster.Nodes[0].Addr+" ", cluster.Nodes[1].Addr+" ", cluster.Nodes[2].Addr+" ")
	}
	standby.wantPrinted([]string{"show", "deploy"}, token, "waiters   at least 3", standby.Addr+" is standby; "+active.Addr+" is active")
	if printed, err := standby.lock("force-release", "deploy", "--token", token); err == nil || !strings.Contains(printed, active.Addr+" is") {
		t.Errorf("a standby takes a lock away, or does not say who can: %v, %q", err, printed)
	}

	printed := active.events("--kinds", "notable")
	if out, err := active.lock("force-release", "deploy", "--token", token); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	queue.wantOrder(ctx)
	active.HandOff()
	Eventually(t, func() error {
		told := printed()
		forced, moved := strings.Index(told, " forced   deploy "), strings.Index(told, "this node is standby; active is ")
		if forced < 0 || moved < forced {
			return fmt.Errorf("the events are\n%s", told)
		}
		return nil
	})
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
