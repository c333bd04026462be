//go:build linux

package chaos

import (
	"math/rand/v2"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

var networkFaults = []*fault{
	{name: "nodes do not reach each other, clients reach all", harm: twoActives, isolated: true, shortest: blink, longest: 6 * second,
		begin: func(w *world, _ *rand.Rand) func() { return cut(between(w.hosts(), w.hosts())) }},
	{name: "clients do not reach the active node", harm: twoActives, isolated: true, shortest: blink, longest: 6 * second,
		begin: func(w *world, r *rand.Rand) func() { return cut(both(hostOf(w.active(r)), w.clients)) }},
	{name: "a node reaches nobody, but is reached", harm: twoActives, isolated: true, shortest: blink, longest: 6 * second,
		begin: func(w *world, r *rand.Rand) func() { return cut(between(hostOf(w.active(r)), w.everybody())) }},
	{name: "nobody reaches a node, but it reaches all", harm: twoActives, isolated: true, shortest: blink, longest: 6 * second,
		begin: func(w *world, r *rand.Rand) func() { return cut(between(w.everybody(), hostOf(w.active(r)))) }},
	{name: "the network falls into halves", harm: twoActives, isolated: true, shortest: second, longest: 6 * second, begin: halves},
	{name: "links of a node come and go", harm: twoActives, isolated: true, shortest: second, longest: 6 * second, begin: flap},
}

// oneWay is what can be cut: what one host sends to another.
type oneWay struct{ from, to *clustertest.Host }

// hosts are those of the nodes.
func (w *world) hosts() (all []*clustertest.Host) {
	for _, n := range w.cluster.Nodes {
		all = append(all, n.Host())
	}
	return all
}

// everybody is all nodes and clients.
func (w *world) everybody() []*clustertest.Host { return append(w.hosts(), w.clients...) }

func hostOf(n *clustertest.Node) []*clustertest.Host {
	if n == nil {
		return nil
	}
	return []*clustertest.Host{n.Host()}
}

func between(from, to []*clustertest.Host) (ways []oneWay) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				ways = append(ways, oneWay{a, b})
			}
		}
	}
	return ways
}

func both(a, b []*clustertest.Host) []oneWay { return append(between(a, b), between(b, a)...) }

// cut loses what is sent these ways until it ends.
func cut(ways []oneWay) (end func()) {
	for _, way := range ways {
		way.from.Cut(way.to)
	}
	return func() {
		for _, way := range ways {
			way.from.Mend(way.to)
		}
	}
}

// halves leaves nodes and clients on both sides.
func halves(w *world, r *rand.Rand) (end func()) {
	var sides [2][]*clustertest.Host
	nodes, clients := w.hosts(), w.clients
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	sides[0] = append(sides[0], nodes[0], clients[0])
	sides[1] = append(append(sides[1], nodes[1:]...), clients[1:]...)
	return cut(both(sides[0], sides[1]))
}

// flap cuts a node off from everybody and back, again and again.
func flap(w *world, r *rand.Rand) (end func()) {
	ways := both(hostOf(w.cluster.Nodes[r.IntN(len(w.cluster.Nodes))]), w.everybody())
	return repeatedly(time.Duration(50+r.IntN(500))*time.Millisecond, func(int) {
		mend := cut(ways)
		time.Sleep(time.Duration(50+r.IntN(500)) * time.Millisecond)
		mend()
	})
}
