package requestlock

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
)

// freezingConn passes nothing to the server once frozen is closed.
type freezingConn struct {
	net.Conn
	frozen chan struct{}
}

func (c freezingConn) Write(p []byte) (int, error) {
	if isClosed(c.frozen) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestImpatientWaiterPassesAFrozenServerWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, frozen := testnode.Start(t, nil), make(chan struct{})
		c, err := Servers{Impatient: true}.newClient(func(context.Context, string, string) (net.Conn, error) {
			return freezingConn{node.Connect(replication.Caller{}), frozen}, nil
		}, clientLog{})
		must(t, err)
		g := &rig{t: t}
		l := g.limiterWith(c, "k", passing)
		g.send(l).awaitWork()
		waiter := g.send(l)
		synctest.Wait()

		close(frozen)
		began := time.Now()
		waiter.awaitWork()
		if took := time.Since(began); took > 6*time.Second {
			t.Errorf("the request passed after %v", took)
		}
	})
}
