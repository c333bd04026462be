package compat

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// loseJournal kills a node and damages its journal, so that its next start raises a doubt.
func loseJournal(t *testing.T, node *clustertest.Node) {
	t.Helper()
	node.Kill()
	snapshot := journalFile(node, "snapshot")
	whole := readFile(t, snapshot)
	writeFile(t, snapshot, whole[:len(whole)/2])
}

// awaitDoubt waits until the node reports a doubt, and returns its start and the rest of its wait.
func awaitDoubt(t *testing.T, node *clustertest.Node) (began string, wait time.Duration) {
	t.Helper()
	awaitInStatus(t, node, `"doubt":{`)
	var status struct {
		Doubt struct {
			Since time.Time
			Wait  float64
		}
	}
	getJSON(t, node, "/lock/status", &status)
	return status.Doubt.Since.UTC().String(), time.Duration(status.Doubt.Wait * float64(time.Second))
}

func wantDoubtSince(t *testing.T, node *clustertest.Node, want string) {
	t.Helper()
	if got, _ := awaitDoubt(t, node); got != want {
		t.Errorf("the node is in doubt since %s, want %s", got, want)
	}
}

func wantNoGrant(t *testing.T, node *clustertest.Node) {
	t.Helper()
	nodetest.Dial(t, node.Addr).Expect("A 1 try probe", "E A not-ready probe")
}

func stageDoubt(t *testing.T, cluster *clustertest.Cluster) string {
	node := cluster.Nodes[0]
	nodetest.Dial(t, node.Addr).Acquire("600", "lost")
	loseJournal(t, node)
	node.Start()
	began, _ := awaitDoubt(t, node)
	node.Stop()
	return began
}

func checkServesInDoubt(t *testing.T, cluster *clustertest.Cluster, began string) {
	node := cluster.Nodes[0]
	node.Start()
	awaitReply(t, node, "A 1 try probe", "A ")
	wantDoubtSince(t, node, began)
}

func checkWaitsInDoubt(t *testing.T, cluster *clustertest.Cluster, began string) {
	node := cluster.Nodes[0]
	node.Start()
	wantDoubtSince(t, node, began)
	wantNoGrant(t, node)

	if _, err := node.AdminRequest(clustertest.Timeout, http.MethodPost, "/lock/recover", ""); err != nil {
		t.Fatal(err)
	}
	awaitReply(t, node, "A 1 try probe", "A ")
}

func stageLostJournal(t *testing.T, cluster *clustertest.Cluster) string {
	node := cluster.Nodes[0]
	nodetest.Dial(t, node.Addr).Acquire("360000", "lost")
	loseJournal(t, node)
	return ""
}

func checkWaitsForTheEarlierMaxLease(t *testing.T, cluster *clustertest.Cluster, _ string) {
	node := cluster.Nodes[0]
	node.Write(strings.Replace(cluster.Config(node, node.Addr), "max_lease 100h", "max_lease 1h", 1))
	node.Start()
	if _, wait := awaitDoubt(t, node); wait < 99*time.Hour || wait > 100*time.Hour {
		t.Errorf("the node waits for %s, want the 100 hours of the earlier max_lease", wait)
	}
	wantNoGrant(t, node)
}

// stageRevivedStateFile takes the storage back to the last stop, as a power loss can.
func stageRevivedStateFile(t *testing.T, cluster *clustertest.Cluster) string {
	node := cluster.Nodes[0]
	storage, backup := filepath.Join(node.DataDir(), "caddylock"), t.TempDir()
	token := nodetest.Dial(t, node.Addr).Acquire("600", "released")
	node.Stop()
	replaceDir(t, backup, storage)

	startAll(cluster)
	c := nodetest.Dial(t, node.Addr)
	c.Release(token, "released")
	lastToken := c.Acquire("600", "lost")
	node.Kill()
	replaceDir(t, storage, backup)
	return lastToken
}

func checkIgnoresTheStateFile(t *testing.T, cluster *clustertest.Cluster, lastToken string) {
	startAll(cluster)
	node := cluster.Nodes[0]
	token := nodetest.Dial(t, node.Addr).Acquire("1", "released")
	if nodetest.ParseToken(t, token) <= nodetest.ParseToken(t, lastToken) {
		t.Errorf("got the token %s, want one above %s", token, lastToken)
	}
	awaitDoubt(t, node)
}

// awaitLastGrant waits until the node knows of a grant of its one monitored key, and returns its time.
func awaitLastGrant(t *testing.T, node *clustertest.Node) string {
	t.Helper()
	awaitInStatus(t, node, `"last_grant":"`)
	var status struct {
		Monitored [1]struct {
			LastGrant time.Time `json:"last_grant"`
		}
	}
	getJSON(t, node, "/lock/status", &status)
	return status.Monitored[0].LastGrant.UTC().String()
}

func wantLastGrant(t *testing.T, node *clustertest.Node, want string) {
	t.Helper()
	if got := awaitLastGrant(t, node); got != want {
		t.Errorf("the last grant was at %s, want %s", got, want)
	}
}

// runJob acquires and releases the key "job", and returns the time that the node reports for the grant.
func runJob(t *testing.T, node *clustertest.Node) string {
	t.Helper()
	c := nodetest.Dial(t, node.Addr)
	c.Release(c.Acquire("600", "job"), "job")
	return awaitLastGrant(t, node)
}

func stageLastGrant(t *testing.T, cluster *clustertest.Cluster) string {
	granted := runJob(t, cluster.Nodes[0])
	cluster.Nodes[0].Stop()
	return granted
}

func checkKnowsTheLastGrant(t *testing.T, cluster *clustertest.Cluster, granted string) {
	startAll(cluster)
	wantLastGrant(t, cluster.Nodes[0], granted)
}
