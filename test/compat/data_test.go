package compat

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// sample is a kind of stored data that each release records.
type sample struct {
	// dir has the data directory of the node, or a numbered one for each node of a quorum.
	dir string
	// since is the first release that has recorded it.
	since string
	// newFormats has the later releases that brought a new version of a file in it, or new fields.
	newFormats []string
	// list names the file that lists the locks.
	list string
	// end ends a node so that it leaves this kind of data.
	end    func(*clustertest.Node)
	quorum bool
}

var samples = []sample{
	{dir: "state", since: "0.1", newFormats: []string{"0.2", "0.3", "0.4"}, list: "locks.txt", end: (*clustertest.Node).Stop},
	{
		dir: "journal", since: "0.2", newFormats: []string{"0.3", "0.4", "0.11", "0.17", "0.18", "0.19"},
		list: "journal-locks.txt", end: (*clustertest.Node).Kill,
	},
	{dir: "quorum", since: "0.2", newFormats: []string{"0.3"}, list: "quorum-locks.txt", end: (*clustertest.Node).Kill, quorum: true},
}

func TestRecordedDataIsRestored(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, s := range samples {
		if *record != "" {
			t.Run(s.dir, s.record)
			continue
		}
		t.Run(s.dir, func(t *testing.T) { eachRelease(t, toRestore(since(s.since), s.newFormats...), s.restore) })
	}
}

func (s sample) start(t *testing.T) *clustertest.Cluster {
	config := singleNode("")
	if s.quorum {
		// A quorum's log names the addresses of its members.
		config.Size, config.Addrs = 3, ports.Fixed(t)
		// A voter defers its campaign by a quarter of failure_timeout, so this leaves it at the kit's default.
		config.Options = "reconnect_grace 1h\nreplication quorum\nfailback_delay 1h\n" + options
	}
	return clustertest.Start(t, config)
}

func (s sample) dataOf(dir string, node int) string {
	if s.quorum {
		return filepath.Join(dir, strconv.Itoa(node+1))
	}
	return dir
}

// record stores data with a history: a restart puts the first locks into a snapshot, and the later
// ones follow as records, among them a release, a renewal and a shortened lease.
func (s sample) record(t *testing.T) {
	cluster := s.start(t)
	seedLocks(t, cluster.Active())
	restartAll(cluster, (*clustertest.Node).Stop, func(int, *clustertest.Node) {})
	active := cluster.Active()
	seedSharedLocks(t, active)
	c := nodetest.Dial(t, active.Addr)
	c.Release(c.Acquire("600", "released"), "released")
	c.Call("K " + nodetest.TokenOf(t, c.Call("A 60 0 renewed")) + " 600 renewed")
	shortenLease(t, active)
	writeFile(t, filepath.Join("testdata", *record, s.list), locksOf(t, active))
	restartAll(cluster, s.end, func(i int, node *clustertest.Node) { replaceDir(t, s.dataOf(toPack(s.dir), i), node.DataDir()) })
}

func (s sample) restore(t *testing.T, r *release) {
	dir := r.unpack(t, s.dir)
	want := readFile(t, filepath.Join("testdata", r.commit, s.list))
	cluster := s.start(t)
	restartAll(cluster, (*clustertest.Node).Kill, func(i int, node *clustertest.Node) {
		replaceDir(t, node.DataDir(), s.dataOf(dir, i))
		node.AdoptData()
	})
	wantLocks(t, cluster, "restored", want)
	restartAll(cluster, (*clustertest.Node).Kill, func(int, *clustertest.Node) {})
	wantLocks(t, cluster, "restored, and then restored after a crash", want)
}

// restartAll ends all nodes, calls meanwhile for each, and starts them again.
func restartAll(cluster *clustertest.Cluster, end func(*clustertest.Node), meanwhile func(i int, node *clustertest.Node)) {
	for _, node := range cluster.Nodes {
		end(node)
	}
	for i, node := range cluster.Nodes {
		meanwhile(i, node)
		node.Start()
	}
	cluster.AwaitInSync()
}
