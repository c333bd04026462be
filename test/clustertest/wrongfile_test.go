package clustertest

import (
	"context"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
)

func TestProcessWithAWrongFileLeavesTheLocksToItsPeer(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Size: 2, Options: "replication sync\nfailback_delay 100ms\nfailure_timeout 10s"})
	a, b := cluster.Nodes[0], cluster.Nodes[1]
	held := mustHold(t, "held", cluster.Addrs()...)
	waiter, granted := NewClient(t, cluster.Addrs()...), make(chan error, 1)
	go func() {
		_, err := waiter.Acquire(t.Context(), "held", client.WithLease(10*Timeout))
		granted <- err
	}()

	for n, other := range map[*Node]*Node{a: b, b: a} {
		right := cluster.Config(n, cluster.Addrs()...)
		for _, wrong := range []string{cluster.Config(n, n.Addr), lockBlock.ReplaceAllString(right, "")} {
			printed, err := n.Command("reload", "--config", n.Write(wrong), "--adapter", "caddyfile").CombinedOutput()
			if err == nil || containsAll(string(printed), other.Addr+" still runs") != nil {
				t.Fatalf("the reload returned %v, want a refusal that names %s:\n%s", err, other.Addr, printed)
			}
			wantStillHeld(t, held)

			n.Stop()
			n.Start()
			n.wantStatus("grants no locks", "still runs, and it waits for "+other.Addr)
			wantStillHeld(t, held)

			n.Write(right)
			n.Reload()
			cluster.AwaitActive(a)
			cluster.AwaitInSync()
		}
	}

	select {
	case err := <-granted:
		t.Fatalf("the waiter's call has ended while the key was held: %v", err)
	default:
	}
	if err := held.Release(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := <-granted; err != nil {
		t.Error(err)
	}
}

func TestProcessWithoutPeersServesAtItsFormerPeersAddress(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Size: 2})
	a, b := cluster.Nodes[0], cluster.Nodes[1]
	b.Stop()
	a.Stop()

	// Caddy starts its apps in random order. A reload makes sure that the listener is there before the dial.
	moved := strings.Replace(cluster.Config(b, cluster.Addrs()...), b.Addr+" {", a.Addr+" "+b.Addr+" {", 1)
	b.Write(moved)
	b.Start()
	b.wantStatus("its handshake with a peer that may be active has failed")
	b.Write(lockBlock.ReplaceAllString(moved, ""))
	b.Reload()
	mustHold(t, "key", a.Addr)
}
