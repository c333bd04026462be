package replication_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
)

// silentNameServer returns a switch. While it is on, each dial of the nodes begins with a lookup of 5 seconds.
func silentNameServer(nodes []*hosttest.ClusterNode) *atomic.Bool {
	isSilent := new(atomic.Bool)
	for _, n := range nodes {
		dial := n.Dial
		n.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if !isSilent.Load() {
				return dial(ctx, addr)
			}
			select {
			case <-time.After(5 * time.Second):
				return dial(ctx, addr)
			case <-ctx.Done():
				return nil, &net.DNSError{UnwrapErr: ctx.Err(), Err: "no answer", IsTimeout: errors.Is(ctx.Err(), context.DeadlineExceeded)}
			}
		}
	}
	return isSilent
}

func TestStandbyRejoinsAndRelaysBehindASilentNameServer(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			nodes := hosttest.NewCluster(t, 3, func(o *replication.Options) {
				*o = replication.DefaultOptions()
				o.Sync, o.Quorum = mode == "sync", mode == "quorum"
			})
			for _, n := range nodes {
				n.Journal = new(memdisk.Dir)
			}
			isSilent := silentNameServer(nodes)
			hosttest.StartAll(t, nodes)
			active, standby := nodes[0], nodes[2]
			token := active.Caller().Acquire("3600", "held")

			isSilent.Store(true)
			standby.Stop()
			standby.Start()
			time.Sleep(10 * time.Second)
			if !active.Node.Serving() || standby.Node.Stats().Held != 1 {
				t.Fatalf("the standby has %d locks, want the one of the active node", standby.Node.Stats().Held)
			}

			conn, err := standby.Node.DialActive(t.Context(), replication.Caller{})
			if err != nil { // Only the second dial knows that lookups are slow.
				conn, err = standby.Node.DialActive(t.Context(), replication.Caller{})
			}
			if err != nil {
				t.Fatal(err)
			}
			nodetest.NewCaller(t, conn).ExpectHolder(token, "held")

			time.Sleep(2 * time.Minute)
			if !active.Node.Serving() || standby.Node.Serving() {
				t.Error("the first node is not the only active one")
			}
		})
	}
}
