package compat

import (
	"os"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// closeDoors gives a node the configuration of a site that only limits requests.
func closeDoors(t *testing.T, node *clustertest.Node) {
	node.Write("{\nadmin " + node.Admin() + "\n}\nhttp://" + ports.Free(t) + " {\nbind 127.0.0.1\nlock gpu\nrespond ok\n}\n")
}

func TestSiteKeepsItsLocksThroughARollback(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	node := clustertest.Start(t, singleNode("")).Nodes[0]
	nodetest.Dial(t, node.Addr).Acquire("600", "held")
	want := locksOf(t, node)
	closeDoors(t, node)

	for _, end := range []func(){node.Stop, node.Kill} {
		for _, binary := range []string{"", program} {
			end()
			node.Binary = binary
			node.Start()
			awaitInStatus(t, node, `"role":"active"`)
			if got := locksOf(t, node); got != want {
				t.Fatalf("got\n%swant\n%s", got, want)
			}
			wantNoDoubt(t, node)
		}
	}
}

func TestCopyOfTheLastReleasesServerWaitsWithoutItsListener(t *testing.T) {
	t.Parallel()
	node := clustertest.Start(t, singleNode(lastRelease.program(t))).Nodes[0]
	nodetest.Dial(t, node.Addr).Acquire("5", "held")
	node.Kill()

	original := node.Path("original")
	if err := os.Rename(node.DataDir(), original); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(node.DataDir(), os.DirFS(original)); err != nil {
		t.Fatal(err)
	}

	closeDoors(t, node)
	node.Binary = ""
	node.Start()
	if _, wait := awaitDoubt(t, node); wait < 10*time.Minute {
		t.Errorf("the copy waits for %s, want max_lease", wait)
	}
}
