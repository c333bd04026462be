package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// A single node restores its saved locks across an upgrade and a downgrade.
func TestRollingStateFileWorksAcrossCommits(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, singleNode(program))
	node := cluster.Nodes[0]
	seedLocks(t, node)
	want := locksOf(t, node)
	for _, next := range []string{"", program, ""} {
		replace(cluster, node, next)
		if got := locksOf(t, node); got != want {
			t.Errorf("after the program was replaced: got\n%swant\n%s", got, want)
		}
	}
}

// singleNode configures a node without peers that keeps disconnected waiters for an hour.
func singleNode(program string) clustertest.Config {
	return clustertest.Config{Size: 1, Binaries: []string{program}, Options: "reconnect_grace 1h\nfailure_timeout 1m\n" + options}
}

// locksOf lists the state that survives a restart: each lock's token, holder and named waiters.
func locksOf(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	var page struct{ Keys []struct{ Key string } }
	getJSON(t, n, "/lock/keys", &page)
	var list []string
	for _, k := range page.Keys {
		var lock struct {
			Token  string
			Holder struct{ Client, Identity string }
			Queue  []struct{ Client string }
		}
		if strings.ContainsRune(k.Key, '\uFFFD') {
			k.Key = "\xff"
		}
		getJSON(t, n, "/lock/keys/"+fmt.Sprintf("%%%02X", k.Key[0])+k.Key[1:], &lock)
		line := fmt.Sprintf("%q: token %s, holder %s %s, waiting", k.Key, lock.Token, lock.Holder.Client, lock.Holder.Identity)
		for _, waiter := range lock.Queue {
			if waiter.Client != "" {
				line += " " + waiter.Client
			}
		}
		list = append(list, line+"\n")
	}
	slices.Sort(list)
	return strings.Join(list, "")
}

func getJSON(t *testing.T, n *clustertest.Node, route string, into any) {
	t.Helper()
	answer, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, route, "")
	if err == nil {
		err = json.Unmarshal([]byte(answer), into)
	}
	if err != nil {
		t.Fatalf("%s: %v", route, err)
	}
}

// Each state directory is the data directory of a stopped node. locks.txt lists its locks.
func TestRecordedStateIsRestored(t *testing.T) {
	cluster := clustertest.Start(t, singleNode(""))
	node := cluster.Nodes[0]
	if *record != "" {
		seedLocks(t, node)
		recordState(t, node)
		return
	}
	folders, err := filepath.Glob("testdata/*/state")
	if err != nil || len(folders) == 0 {
		t.Fatal("there are no recorded state directories", err)
	}
	for _, folder := range folders {
		want, err := os.ReadFile(filepath.Join(filepath.Dir(folder), "locks.txt"))
		if err != nil {
			t.Fatal(err)
		}
		node.Stop()
		if err := os.RemoveAll(node.DataDir()); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(node.DataDir(), os.DirFS(folder)); err != nil {
			t.Fatal(err)
		}
		node.Start()
		cluster.AwaitInSync()
		if got := locksOf(t, node); got != string(want) {
			t.Errorf("restored from %s: got\n%swant\n%s", folder, got, want)
		}
		node.Kill()
		node.Start()
		cluster.AwaitInSync()
		if got := locksOf(t, node); got != string(want) {
			t.Errorf("restored from %s, and then from the journal: got\n%swant\n%s", folder, got, want)
		}
	}
}

func recordState(t *testing.T, node *clustertest.Node) {
	locks := locksOf(t, node)
	node.Stop()
	folder := filepath.Join("testdata", *record, "state")
	err := os.RemoveAll(folder)
	if err == nil {
		err = os.CopyFS(folder, os.DirFS(node.DataDir()))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join("testdata", *record, "locks.txt"), []byte(locks), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
