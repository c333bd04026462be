package clustertest

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/testca"
	"github.com/caddylock/caddylock/test/workload"
)

func TestProcessesWithTLSKeepALockThroughAReloadAHandoffAndAKill(t *testing.T) {
	t.Parallel()
	ca := testca.New()
	cluster := New(t, Config{Options: "replication sync\nfailback_delay 1h"})
	for _, n := range cluster.Nodes {
		err := errors.Join(
			testca.WriteRoots(n.Path("ca.pem"), ca),
			ca.IssueFiles("127.0.0.1", n.Path("cert.pem"), n.Path("key.pem")))
		if err != nil {
			t.Fatal(err)
		}
		n.Write(cluster.tlsConfig(n, trusting(n.Path("ca.pem")), noPlaintextPeers))
		n.Start()
	}
	cluster.AwaitInSync()

	locks, err := client.New(cluster.Addrs(),
		client.WithTLS(&tls.Config{RootCAs: testca.Pool(ca)}), client.WithUnavailableAfter(Timeout))
	if err != nil {
		t.Fatal(err)
	}
	defer workload.CloseNow(locks)
	acquire := func(key string) uint64 {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), Timeout)
		defer cancel()
		lock, err := locks.Acquire(ctx, key, client.WithLease(time.Hour))
		if err != nil {
			t.Fatalf("acquiring %s: %v", key, err)
		}
		return lock.Token()
	}

	held := acquire("held")
	latest := held
	wantLockKeptAfter := func(event string) {
		t.Helper()
		cluster.AwaitInSync()
		state, err := locks.Query(t.Context(), "held")
		if err != nil || state.Token != held {
			t.Fatalf("after the %s: got %+v, %v, want the token %d", event, state, err, held)
		}
		next := acquire(event)
		if next <= latest {
			t.Errorf("after the %s: got the token %d, want more than %d", event, next, latest)
		}
		latest = next
	}

	first := cluster.Active()
	first.Run("reload", "--force", "--config", first.Path("Caddyfile"), "--adapter", "caddyfile")
	wantLockKeptAfter("reload")

	first.HandOff()
	wantLockKeptAfter("handoff")
	second := cluster.Active()
	if second == first {
		t.Fatal("the same node is active after the handoff")
	}

	second.Kill()
	wantLockKeptAfter("kill")
}
