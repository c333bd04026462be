package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// A node that is alone finds the locks of its last stop, whichever program wrote them.
func TestRollingStateOfALoneNodeIsTakenUpByAnotherCommit(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, lone(program))
	node := cluster.Nodes[0]
	occupy(t, node)
	want := locksOf(t, node)
	for _, next := range []string{"", program, ""} {
		replace(cluster, node, next)
		if got := locksOf(t, node); got != want {
			t.Errorf("after the program was replaced there is\n%swant\n%s", got, want)
		}
	}
}

// lone is a node without peers whose waiters have time to come back.
func lone(program string) clustertest.Config {
	return clustertest.Config{Size: 1, Binaries: []string{program}, Options: "reconnect_grace 1h\nfailure_timeout 1m\n" + options}
}

// locksOf lists what survives a restart: each lock with its token, its client and the clients
// that named themselves and wait.
func locksOf(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	var page struct{ Keys []struct{ Key string } }
	read(t, n, "/lock/keys", &page)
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
		read(t, n, "/lock/keys/"+fmt.Sprintf("%%%02X", k.Key[0])+k.Key[1:], &lock)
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

func read(t *testing.T, n *clustertest.Node, route string, into any) {
	t.Helper()
	answer, err := n.Ask(clustertest.Patience, http.MethodGet, route, "")
	if err == nil {
		err = json.Unmarshal([]byte(answer), into)
	}
	if err != nil {
		t.Fatalf("%s: %v", route, err)
	}
}

// stored is the folder with all that a stopped node leaves.
func stored(n *clustertest.Node) string { return filepath.Join(n.Dir(), "caddy") }

// The folders have what a node left at its stop, and locks.txt beside them the locks that it
// had.
func TestStoredLocksAreTakenUp(t *testing.T) {
	cluster := clustertest.Start(t, lone(""))
	node := cluster.Nodes[0]
	if *record != "" {
		occupy(t, node)
		recordState(t, node)
		return
	}
	folders, err := filepath.Glob("testdata/*/state")
	if err != nil || len(folders) == 0 {
		t.Fatal("there are no stored locks", err)
	}
	for _, folder := range folders {
		want, err := os.ReadFile(filepath.Join(filepath.Dir(folder), "locks.txt"))
		if err != nil {
			t.Fatal(err)
		}
		node.Signal(syscall.SIGTERM)
		node.WantEnd()
		if err := os.RemoveAll(stored(node)); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(stored(node), os.DirFS(folder)); err != nil {
			t.Fatal(err)
		}
		node.Start()
		cluster.AwaitWhole()
		if got := locksOf(t, node); got != string(want) {
			t.Errorf("of %s it has\n%swant\n%s", folder, got, want)
		}
	}
}

func recordState(t *testing.T, node *clustertest.Node) {
	locks := locksOf(t, node)
	node.Signal(syscall.SIGTERM)
	node.WantEnd()
	folder := filepath.Join("testdata", *record, "state")
	err := os.RemoveAll(folder)
	if err == nil {
		err = os.CopyFS(folder, os.DirFS(stored(node)))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join("testdata", *record, "locks.txt"), []byte(locks), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
