package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// troubledNode has a client that repeats a denied request, and whose access token has expired.
type troubledNode struct{ *replication.Node }

func (troubledNode) Denials() []replication.Denial {
	return []replication.Denial{{Key: "secret-key", Count: 1000, Last: time.Now()}}
}

func (troubledNode) Options() replication.Options {
	client := access.Client{Name: "secret-team", Tokens: []access.TokenHash{{1}}, Ends: map[access.TokenHash]time.Time{{1}: time.Now()}}
	policy := access.Policy{Clients: []access.Client{client}}
	return replication.Options{Access: policy.Rules()}
}

func TestProblemsHideKeysAndClientsFromALimitedOperator(t *testing.T) {
	node := troubledNode{newServer(t).node}
	status, stats := node.Status(), node.Stats()
	stats.Monitored = []replication.MonitoredKey{{Key: "secret-job", Interval: time.Hour}}
	limited := viewOfOwnKeys()
	limited.node = node

	all, own := fmt.Sprint(StatusOf(node, &status, &stats).Problems), fmt.Sprint(limited.status(&status, &stats))
	for _, name := range []string{"secret-key", "secret-team", "secret-job"} {
		if !strings.Contains(all, name) || strings.Contains(own, name) {
			t.Errorf("want %s only in the first of\n%s\n%s", name, all, own)
		}
	}
}
