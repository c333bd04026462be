package compat

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// reservationOptions allow the leases and the silent waiters of reserve.
const reservationOptions = "max_lease 600000h\nclient_timeout 10m\n"

// reserve gives a key a holder and a waiter, each with a note. The lease and the wait last for decades.
func reserve(t *testing.T, n *clustertest.Node, key string) {
	t.Helper()
	poolCaller(t, n, key+"-holder", 1).Call("A#1+note=caf%C3%A9%20100%25 2000000000 0 " + key)
	poolCaller(t, n, key+"-waiter", 1).Send("A#1+note=next 600 0 " + key)
	awaitNotes(t, n, key)
}

// awaitNotes waits until the node shows what reserve has left.
func awaitNotes(t *testing.T, n *clustertest.Node, key string) {
	t.Helper()
	poll.UntilNil(t, func() error {
		lock, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/keys/"+key, "")
		for _, note := range []string{`"note":"café 100%"`, `"note":"next"`} {
			if !strings.Contains(lock, note) {
				return fmt.Errorf("got %s (%v), want %s", lock, err, note)
			}
		}
		return nil
	})
}

// stageReservations leaves one reservation in a snapshot, and another in the records after it.
func stageReservations(t *testing.T, cluster *clustertest.Cluster) string {
	reserve(t, cluster.Active(), "first")
	restartAll(cluster, (*clustertest.Node).Stop, func(int, *clustertest.Node) {})
	reserve(t, cluster.Active(), "second")
	nodetest.Dial(t, cluster.Active().Addr).Acquire("600", "last") // Its reply follows the write of the waiter.
	return ""
}

func stageStoppedReservations(t *testing.T, cluster *clustertest.Cluster) string {
	stageReservations(t, cluster)
	cluster.Nodes[0].Stop()
	return ""
}

func checkKnowsTheNotes(t *testing.T, cluster *clustertest.Cluster, _ string) {
	startAll(cluster)
	awaitNotes(t, cluster.Active(), "first")
	awaitNotes(t, cluster.Active(), "second")
}

func TestRollingHandoffKeepsTheNotes(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, from, to string) {
		cluster := clustertest.Start(t, clustertest.Config{
			Size: 2, Binaries: []string{from, to}, Options: reservationOptions + "failback_delay 1h\nreconnect_grace 1h",
		})
		activate(t, cluster, cluster.Nodes[0])
		reserve(t, cluster.Nodes[0], "k")
		activate(t, cluster, cluster.Nodes[1])
		awaitNotes(t, cluster.Nodes[1], "k")
	})
}

// reservations records how the protocol, the commands and the admin API show notes.
func (p *prober) reservations() {
	node := clustertest.Start(p.t, clustertest.Config{Size: 1, Options: reservationOptions}).Nodes[0]
	single := &prober{t: p.t, found: p.found, active: node}
	reserve(p.t, node, "k")
	p.request(node, http.MethodGet, "/lock/keys/k", "")
	for _, args := range []string{"acquire demo --note demo --until tomorrow", "query k", "show k", "ls"} {
		single.command(args)
	}

	c := single.dial()
	for _, request := range []string{"K 0 can facts details", "K 0 who k"} {
		op, _, _ := strings.Cut(c.Call(request), " ")
		for _, fact := range strings.Split(op, "+")[1:] {
			p.found.add("protocol %s | +%s", request, measured.ReplaceAllString(fact, "=…"))
		}
	}
}

// The earlier node gets one lock in a snapshot or from its log, and the other in an entry.
func TestRollingLockWithANoteOutlastsAnEarlierNode(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, mode string) {
		config := clustertest.Config{Size: 2, Binaries: []string{"", lastRelease.program(t)}, Options: "failback_delay 1h\nreplication " + mode}
		if mode == "quorum" {
			config.Size = 3
		}
		cluster := clustertest.Start(t, config)
		current, earlier := cluster.Nodes[0], cluster.Nodes[1]

		activate(t, cluster, current)
		first := nodetest.TokenOf(t, nodetest.Dial(t, current.Addr).Call("A+note=demo 3000 0 first"))
		cluster.Restart(earlier)
		activate(t, cluster, current)
		second := nodetest.TokenOf(t, nodetest.Dial(t, current.Addr).Call("A+note=demo 3000 0 second"))

		for _, node := range slices.Backward(cluster.Nodes[:2]) {
			activate(t, cluster, node)
			c := nodetest.Dial(t, node.Addr)
			c.ExpectHolder(first, "first")
			c.ExpectHolder(second, "second")
		}
	})
}

func TestRollingBackKeepsALockWithANote(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, singleNode(""))
	node := cluster.Nodes[0]
	token := nodetest.TokenOf(t, nodetest.Dial(t, node.Addr).Call("A+note=demo 3000 0 k"))

	node.Stop()
	node.Binary = program
	startAll(cluster)
	wantHeld(t, node, heldLock{"k", token})
	wantNoDoubt(t, node)
}
