package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// A single node restores its locks from the state file across an upgrade and a downgrade, and from the
// journal across an upgrade after a crash.
func TestRollingStateFileWorksAcrossCommits(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, singleNode(program))
	node := cluster.Nodes[0]
	seedLocks(t, node)
	seedSharedLocks(t, node)
	want := locksOf(t, node)
	replace := func(end func(), next string) {
		end()
		node.Binary = next
		node.Start()
		wantLocks(t, cluster, "after the program was replaced", want)
	}
	for _, next := range []string{"", program, "", program} {
		replace(node.Stop, next)
	}
	for range 2 {
		replace(node.Kill, "")
		replace(node.Stop, program)
	}
}

func wantLocks(t *testing.T, cluster *clustertest.Cluster, when, want string) {
	t.Helper()
	cluster.AwaitInSync()
	if got := locksOf(t, cluster.Active()); got != want {
		t.Errorf("%s: got\n%swant\n%s", when, got, want)
	}
}

// singleNode configures a node without peers that keeps disconnected waiters for an hour.
func singleNode(program string) clustertest.Config {
	return clustertest.Config{Size: 1, Binaries: []string{program}, Options: "reconnect_grace 1h\nfailure_timeout 1m\n" + options}
}

// member is a holder or a waiter in the admin API.
type member struct {
	Token, Client, Kind string
	Holder              struct{ Client string }
	MaxHolders          int `json:"max_holders"`
}

// limit describes a shared holder or waiter. It is empty for an exclusive one.
func (m member) limit() string {
	if m.Kind == "" || m.Kind == "exclusive" {
		return ""
	}
	return fmt.Sprintf(" (%s %d)", m.Kind, m.MaxHolders)
}

// locksOf lists the state that survives a restart: each lock's tokens, holders and named waiters.
func locksOf(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	const own = "?local=true"

	var page struct{ Keys []struct{ Key string } }
	getJSON(t, n, "/lock/keys"+own, &page)
	var list []string
	for _, k := range page.Keys {
		var lock struct {
			Token        string
			Holder       struct{ Client, Identity string }
			Holds, Queue []member
		}
		if strings.ContainsRune(k.Key, '\uFFFD') {
			k.Key = "\xff"
		}
		getJSON(t, n, "/lock/keys/"+fmt.Sprintf("%%%02X", k.Key[0])+k.Key[1:]+own, &lock)
		line := fmt.Sprintf("%q: token %s, holder %s %s, waiting", k.Key, lock.Token, lock.Holder.Client, lock.Holder.Identity)
		for _, waiter := range lock.Queue {
			if waiter.Client != "" {
				line += " " + waiter.Client + waiter.limit()
			}
		}
		for _, hold := range lock.Holds {
			if hold.limit() != "" {
				line += fmt.Sprintf(", shared by %s %s%s", hold.Token, hold.Holder.Client, hold.limit())
			}
		}
		list = append(list, line+"\n")
	}
	slices.Sort(list)
	return strings.Join(list, "")
}

func getJSON(t testing.TB, n *clustertest.Node, route string, into any) {
	t.Helper()
	answer, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, route, "")
	if err == nil {
		err = json.Unmarshal([]byte(answer), into)
	}
	if err != nil {
		t.Fatalf("%s: %v", route, err)
	}
}
