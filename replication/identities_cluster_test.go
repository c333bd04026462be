package replication_test

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func TestQuotaUsageSurvivesFailover(t *testing.T) {
	t.Parallel()
	const accessToken = "the-access-token-of-team-a"
	rules := (&access.Policy{
		Grants:  []access.Grant{{Right: access.Acquire, Prefix: true}},
		Clients: []access.Client{{Name: "team-a", Tokens: [][sha256.Size]byte{sha256.Sum256([]byte(accessToken))}, Quota: access.Quota{MaxKeys: 3}}},
	}).Rules()
	nodes := newCluster(t, 2, func(o *replication.Options) { o.Access = rules })
	active, standby := nodes[0], nodes[1]
	active.start()
	standby.start()
	awaitSettled(t, active, standby)
	c := newLockClient(t, nodes, client.WithAccessToken(accessToken))
	locks := make([]*client.Lock, 3)
	for i := range locks {
		var err error
		if locks[i], err = c.Acquire(t.Context(), fmt.Sprint("k", i), client.WithLease(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	keysOf := func(n *clusterNode) int {
		for _, u := range n.node.Usages() {
			if u.Identity == "team-a" {
				return u.Keys.Used
			}
		}
		return 0
	}
	eventually(t, "the standby counts the keys", func() bool { return keysOf(standby) == 3 })
	active.kill()
	eventually(t, "the standby serves", standby.node.Serving)
	if _, err := c.TryAcquire(t.Context(), "one more"); err == nil {
		t.Error("the client exceeded its quota after the failover")
	}
	if err := locks[0].Release(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := c.TryAcquire(t.Context(), "one more"); err != nil {
		t.Errorf("acquire after a release: %v", err)
	}
	if err := standby.node.Check(); err != nil {
		t.Error(err)
	}
}
