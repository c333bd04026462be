package clustertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

var flagSyncTime = flag.Duration("cluster.sync", 700*time.Millisecond, "how long each sync takes in TestProcessesOnSlowDisks")

// slowTimeout bounds a wait on slow disks. A first start takes dozens of syncs.
const slowTimeout = 3 * time.Minute

// withSlowSyncs makes strace delay every sync of a command. With -D, the command keeps its process ID.
func withSlowSyncs(cmd *exec.Cmd) {
	inject := fmt.Sprint("inject=fdatasync,fsync:delay_exit=", flagSyncTime.Microseconds())
	traced := exec.Command("strace", "-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fdatasync,fsync", "-e", inject, cmd.Path)
	cmd.Path, cmd.Args, cmd.Err = traced.Path, append(traced.Args, cmd.Args[1:]...), traced.Err
}

func TestProcessesOnSlowDisksStartAndTakeOverOnce(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for slow disks")
	probe := exec.Command("true")
	withSlowSyncs(probe)
	if out, err := probe.CombinedOutput(); err != nil || len(out) > 0 {
		t.Skipf("strace cannot delay system calls here: %v %s", err, out)
	}

	for _, mode := range []string{"async", "sync", "quorum"} {
		for name, end := range map[string]func(*Node){"kill": (*Node).Kill, "handoff": (*Node).HandOff} {
			t.Run(mode+"/"+name, func(t *testing.T) {
				t.Parallel()
				testTakeoverOnSlowDisks(t, mode, end)
			})
		}
	}
}

func testTakeoverOnSlowDisks(t *testing.T, mode string, end func(active *Node)) {
	c := New(t, Config{Options: "failure_timeout 2s\nfailback_delay 1h\nreplication " + mode})
	logged := func(event string) (count int) {
		for _, n := range c.Nodes {
			count += strings.Count(n.Log(), `"event":"`+event+`"`)
		}
		return count
	}
	locks := NewClient(t, c.Addrs()...)

	began := time.Now()
	for _, n := range c.Nodes {
		n.server = n.Launch(n.Path("Caddyfile"), withSlowSyncs)
		t.Cleanup(func() { n.KillAnd(func() {}) })
	}
	awaitSlowGrant(t, locks, "first")
	t.Logf("the first start took %s", time.Since(began))
	held := awaitSlowGrant(t, locks, "held")
	c.AwaitInSync()
	time.Sleep(held.LeaseLeft() - client.DefaultLease*7/10) // The worst moment is just before a renewal.

	before := logged("became-active")
	began = time.Now()
	end(c.Active())
	awaitSlowGrant(t, locks, "after")
	t.Logf("the takeover took %s", time.Since(began))

	select {
	case <-held.Done():
		t.Errorf("the holder has lost its lock: %v", held.Check())
	case <-time.After(time.Until(began.Add(client.DefaultLease))): // Only a renewal at the successor gets it this far.
	}
	if takeovers, hangs := logged("became-active")-before, logged("disk-stalled"); takeovers != 1 || hangs != 0 {
		t.Errorf("got %d takeovers and %d reports of a hanging disk, want 1 and 0", takeovers, hangs)
	}
}

// awaitSlowGrant acquires a key with the default lease. It asks again while the cluster is unavailable.
func awaitSlowGrant(t *testing.T, locks *client.Client, key string) (l *client.Lock) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), slowTimeout)
	defer cancel()
	if err := poll.Within(ctx, slowTimeout, func() (err error) {
		l, err = locks.Acquire(ctx, key)
		return err
	}); err != nil {
		t.Fatalf("acquiring %s: %v", key, err)
	}
	return l
}
