//go:build linux

package chaos

import (
	"io/fs"
	"math/rand/v2"
	"slices"

	"github.com/caddylock/caddylock/test/clustertest"
)

var quorumFaults = []*fault{
	{name: "a minority loses its data directories", quorumOnly: true, once: true, harm: harmlessAlone, longest: 3 * second, begin: eraseMinority},
	{name: "a majority is killed", quorumOnly: true, harm: expiresLeases, longest: 3 * second, begin: killMajority},
	{name: "the active node is cut off with a minority, but clients reach all nodes", quorumOnly: true, harm: expiresLeases,
		needsNamespaces: true, shortest: second, longest: defaultLease + 2*second, begin: cutOffMinority},
	{name: "the active node and one standby cannot reach each other", quorumOnly: true, harm: expiresLeases,
		needsNamespaces: true, shortest: second, longest: 6 * second,
		begin: func(bed *testbed, r *rand.Rand) func() {
			return block(bothWays(hostOf(bed.active(r)), hostOf(bed.standby(r))))
		}},
}

// minority returns the greatest number of nodes that a quorum can do without.
func (bed *testbed) minority() int { return (len(bed.cluster.Nodes) - 1) / 2 }

// shuffled returns all nodes in random order.
func (bed *testbed) shuffled(r *rand.Rand) []*clustertest.Node {
	nodes := slices.Clone(bed.cluster.Nodes)
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

func killMajority(bed *testbed, r *rand.Rand) (end func()) {
	return killNodes(bed.shuffled(r)[bed.minority():])
}

// eraseMinority kills nodes and empties their data directories.
func eraseMinority(bed *testbed, r *rand.Rand) (end func()) {
	nodes := bed.shuffled(r)[:1+r.IntN(bed.minority())]
	end = killNodes(nodes)
	for _, n := range nodes {
		disk := bed.disks[n]
		entries, err := fs.ReadDir(disk.FS(), ".")
		for i := 0; i < len(entries) && err == nil; i++ {
			err = disk.RemoveAll(entries[i].Name())
		}
		if err != nil {
			bed.tb.Fatalf("erasing a disk: %v", err)
		}
	}
	return end
}

// cutOffMinority separates the active node and a minority from the other nodes. It may last longer
// than a lease, so that the majority grants keys whose holders have only talked to the old leader.
func cutOffMinority(bed *testbed, r *rand.Rand) (end func()) {
	hosts := hostOf(bed.active(r))
	for _, n := range bed.shuffled(r) {
		if !slices.Contains(hosts, n.Host()) {
			hosts = append(hosts, n.Host())
		}
	}
	return block(bothWays(hosts[:bed.minority()], hosts[bed.minority():]))
}
