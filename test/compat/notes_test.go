package compat

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

// situation is stored data in which more than the list of locks decides what a node must do.
type situation struct {
	// name is its directory in the notes of a release.
	name string
	// since is the first release that has recorded it.
	since   string
	nodes   int
	options string
	// stage brings running nodes of the release into the situation. It returns the value that check
	// needs, if any. The nodes are then killed, and their data directories recorded. It is nil if today's
	// nodes cannot get there. The releases up to lastToServeAfterOwnLoss have recorded such a situation.
	stage func(t *testing.T, cluster *clustertest.Cluster) string
	// check gets current nodes that have the recorded data, and have not started. It looks only at
	// their behaviour, so that it outlasts a change of the formats.
	check func(t *testing.T, cluster *clustertest.Cluster, staged string)
}

const (
	firstWithManifest       = "0.4"
	lastToServeAfterOwnLoss = "0.16"
)

var situations = []situation{
	// This doubt ends after max_lease, counted from the day of the recording.
	{"doubt-serving", "0.3", 1, "max_lease 600000h", nil, checkServesInDoubt},
	{"doubt-waiting", "0.3", 1, "journal fsync", stageDoubt, checkWaitsInDoubt},
	{"max-lease", "0.3", 1, "journal fsync\nmax_lease 100h", stageLostJournal, checkWaitsForTheEarlierMaxLease},
	{"served", "0.3", 1, "journal off", stageRevivedStateFile, checkIgnoresTheStateFile},
	{"last-grants", "0.3", 1, "monitor job", stageLastGrant, checkKnowsTheLastGrant},
	{"unmerged", "0.3", 2, "max_lease 600000h\nfailback_delay 1h", stageUnfinishedMerge, checkFinishesTheMerge},
	{"quorum", "0.3", 3, "replication quorum\nfailback_delay 1h", stageLostLog, checkDoesNotServeAlone},
	{"ended-quorum", "0.3", 3, "replication quorum\nfailback_delay 1h", stageMissedEnd, checkLeavesTheEndedQuorum},
	{"handed-over", "0.4", 2, "failback_delay 1h", stageHandOver, checkWaitsForTheSuccessor},
	{"lineage", "0.4", 2, "replication sync\nmax_lease 600000h\nfailback_delay 1h", stageOutdatedJournal, checkKeepsTheRelease},
	{"history", "0.4", 1, options + "\n" + recordEverything, stageHistory, checkKnowsTheHistory},
	{"pool", "0.4", 1, "client_timeout 10m", stagePool, checkServesThePool},
	{"reserved-state", "0.6", 1, reservationOptions + "journal off", stageStoppedReservations, checkKnowsTheNotes},
	{"reserved-journal", "0.6", 1, reservationOptions, stageReservations, checkKnowsTheNotes},
	{"reserved-quorum", "0.6", 3, reservationOptions + "replication quorum\nfailback_delay 1h", stageReservations, checkKnowsTheNotes},
	{"jobs", "0.7", 1, options, stageJobs, checkKnowsTheJobs},
	{"unstarted", "0.8", 1, options, stageUnstartedJobs, checkCountsOnlyRuns},
	{"power-loss", "0.8", 2, powerLossOptions, nil, checkDoubtsForTheLease},
	{"left-out", "0.11", 2, "failback_delay 1h", stageStoppedCluster, checkWaitsForTheLeftOutPeer},
}

func TestRecordedNotesKeepTheirEffect(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, s := range situations {
		recorded := since(s.since)
		if s.stage == nil {
			recorded = recorded[:len(recorded)-len(since(lastToServeAfterOwnLoss))+1]
		}

		switch {
		case *record == "":
			t.Run(s.name, func(t *testing.T) { eachRelease(t, toRestore(recorded, firstWithManifest), s.restore) })
		case s.stage != nil:
			t.Run(s.name, func(t *testing.T) { s.record(t, toPack("notes/"+s.name)) })
		}
	}
}

// newCluster gives the nodes the same addresses in every run if their data names them. A quorum's log does, and
// a manifest can. At any other address, the node of another test could pass for a former peer.
func (s situation) newCluster(t *testing.T, manifestHasPeers bool) *clustertest.Cluster {
	config := clustertest.Config{Size: s.nodes, Options: s.options + "\nreconnect_grace 1h"}
	if strings.Contains(s.options, "quorum") || (manifestHasPeers && s.nodes > 1) {
		config.Addrs = ports.Fixed(t)[:s.nodes]
	}
	return clustertest.New(t, config)
}

func (s situation) record(t *testing.T, dir string) {
	cluster := s.newCluster(t, true)
	startAll(cluster)
	staged := s.stage(t, cluster)
	for _, node := range cluster.Running() {
		node.Kill()
	}

	for i, node := range cluster.Nodes {
		replaceDir(t, filepath.Join(dir, strconv.Itoa(i+1)), node.DataDir())
	}
	writeFile(t, filepath.Join(dir, "staged.txt"), staged)
}

func (s situation) restore(t *testing.T, r *release) {
	dir := r.unpack(t, "notes/"+s.name)
	cluster := s.newCluster(t, slices.Contains(since("0.11"), r))
	for i, node := range cluster.Nodes {
		replaceDir(t, node.DataDir(), filepath.Join(dir, strconv.Itoa(i+1)))
		node.AdoptData()
	}
	s.check(t, cluster, readFile(t, filepath.Join(dir, "staged.txt")))
}

func startAll(cluster *clustertest.Cluster) {
	for _, node := range cluster.Nodes {
		node.Start()
	}
	cluster.AwaitInSync()
}

func journalFile(node *clustertest.Node, name string) string {
	return filepath.Join(node.DataDir(), "lock", "journal", name)
}
