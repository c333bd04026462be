package compat

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// shortenLease takes the key "job" with a waiter, and shortens the lease under another identity. That
// adds an entry to the replication log which has the encoding of a waiter's removal.
func shortenLease(t *testing.T, n *clustertest.Node) (token string) {
	t.Helper()
	token = nodetest.TokenOf(t, nodetest.Dial(t, n.Addr).Call("A 3000 0 job"))
	other := nodetest.Dial(t, n.Addr)
	other.Call("H janitor......... 1 " + accessToken)
	other.Send("A#" + token + " 600 2000000000 job") // The entry has the token in place of a tag.
	if got, want := other.Call("K "+token+" 600 job"), "K "+token+" job"; got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
	return token
}

// wantShortened waits until the node reports what shortenLease has left.
func wantShortened(t *testing.T, n *clustertest.Node, token string) {
	t.Helper()
	c := nodetest.Dial(t, n.Addr)
	poll.UntilNil(t, func() error {
		got := c.Call("Q job")
		text, _ := strings.CutPrefix(got, "Q "+token+" ")
		text, _ = strings.CutSuffix(text, " 1 job")
		if left, err := strconv.ParseFloat(text, 64); err != nil || left > 1000 {
			return fmt.Errorf("got %q, want the token %s with the short lease and one waiter", got, token)
		}
		return nil
	})
	if log := n.Log(); strings.Contains(log, "malformed") || strings.Contains(log, "damaged") {
		t.Errorf("the node could not read something:\n%s", log)
	}
}

func TestJournalWithAShortenedLeaseIsRestored(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := clustertest.Start(t, singleNode(""))
	token := shortenLease(t, cluster.Nodes[0])
	restartAll(cluster, (*clustertest.Node).Kill, func(int, *clustertest.Node) {})
	wantShortened(t, cluster.Nodes[0], token)
}
