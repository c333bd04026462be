//go:build linux

package chaos

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

var networkFaults = []*fault{
	{name: "nodes are partitioned, but clients reach them all", harm: twoActives, needsNamespaces: true, shortest: moment, longest: 6 * second,
		begin: func(bed *testbed, _ *rand.Rand) func() { return block(between(bed.nodeHosts(), bed.nodeHosts())) }},
	{name: "clients cannot reach the active node", harm: twoActives, needsNamespaces: true, shortest: moment, longest: 6 * second,
		begin: func(bed *testbed, r *rand.Rand) func() { return block(bothWays(hostOf(bed.active(r)), bed.clients[:])) }},
	{name: "a node's outgoing packets are dropped", harm: twoActives, needsNamespaces: true, shortest: moment, longest: 6 * second,
		begin: func(bed *testbed, r *rand.Rand) func() { return block(between(hostOf(bed.active(r)), bed.allHosts())) }},
	{name: "a node's incoming packets are dropped", harm: twoActives, needsNamespaces: true, shortest: moment, longest: 6 * second,
		begin: func(bed *testbed, r *rand.Rand) func() { return block(between(bed.allHosts(), hostOf(bed.active(r)))) }},
	{name: "the network splits in two", harm: twoActives, needsNamespaces: true, shortest: second, longest: 6 * second, begin: splitNetwork},
	{name: "a node's network flaps", harm: twoActives, needsNamespaces: true, shortest: second, longest: 6 * second, begin: flap},
}

// route is one direction between two hosts.
type route struct{ from, to *clustertest.Host }

// nodeHosts returns the hosts of the nodes.
func (bed *testbed) nodeHosts() (all []*clustertest.Host) {
	for _, n := range bed.cluster.Nodes {
		all = append(all, n.Host())
	}
	return all
}

// allHosts returns the hosts of the nodes and the clients.
func (bed *testbed) allHosts() []*clustertest.Host { return append(bed.nodeHosts(), bed.clients[:]...) }

func hostOf(n *clustertest.Node) []*clustertest.Host {
	if n == nil {
		return nil
	}
	return []*clustertest.Host{n.Host()}
}

func between(from, to []*clustertest.Host) (routes []route) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				routes = append(routes, route{a, b})
			}
		}
	}
	return routes
}

func bothWays(a, b []*clustertest.Host) []route { return append(between(a, b), between(b, a)...) }

// block drops all packets on the routes until end is called.
func block(routes []route) (end func()) {
	for _, r := range routes {
		r.from.Block(r.to)
	}
	return func() {
		for _, r := range routes {
			r.from.Unblock(r.to)
		}
	}
}

// splitNetwork partitions the network with nodes and clients on both sides.
func splitNetwork(bed *testbed, r *rand.Rand) (end func()) {
	nodes, clients := bed.nodeHosts(), bed.clients[:]
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return block(bothWays(slices.Concat(nodes[:bed.minority()], clients[:1]), slices.Concat(nodes[bed.minority():], clients[1:])))
}

// flap repeatedly isolates a node and reconnects it.
func flap(bed *testbed, r *rand.Rand) (end func()) {
	routes := bothWays(hostOf(bed.randomNode(r)), bed.allHosts())
	return repeatedly(time.Duration(50+r.IntN(500))*time.Millisecond, func(int) {
		unblock := block(routes)
		time.Sleep(time.Duration(50+r.IntN(500)) * time.Millisecond)
		unblock()
	})
}
