package setup

import (
	"fmt"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// minQuorum is the smallest quorum that survives a failure.
const minQuorum = 3

// modeEffects says what each mode of replication promises and costs.
var modeEffects = map[string]string{
	"quorum": "A key never has two valid leases, even in a network partition.\nNothing is granted without a majority, and the first start needs all nodes.",
	"sync":   "One node is enough to serve, and a crash loses no grant.\nA network partition can give a key two holders, so check the fencing tokens.",
	"async":  "One node is enough to serve, and replies wait for no other node.\nA failover or a partition can give a key two holders, so check the fencing tokens.",
}

// defaultMode returns the safest mode for a number of nodes.
func defaultMode(nodes int) string {
	if nodes >= minQuorum {
		return "quorum"
	}
	return "sync"
}

// checkMode checks the value of --replication.
func checkMode(mode string, nodes int) error {
	switch {
	case mode == "":
	case modeEffects[mode] == "":
		return cli.UsageErrorf("--replication is %q; write quorum, sync or async", mode)
	case nodes == 1:
		return cli.UsageErrorf("a single node replicates nothing; name more nodes, or leave out --replication")
	case mode == "quorum" && nodes < minQuorum:
		return cli.UsageErrorf("a quorum of %d nodes survives no failure; name at least %d, or use --replication sync", nodes, minQuorum)
	}
	return nil
}

// modeText says which mode the cluster has, and why. chosen is the value of --replication.
func modeText(chosen string, nodes int) string {
	if nodes == 1 {
		return "Mode: a single node. It keeps its locks across a restart, and grants nothing while it is down.\n"
	}
	if chosen != "" {
		return fmt.Sprintf("Mode: %s, as --replication says.\n%s\n", chosen, modeEffects[chosen])
	}
	mode := defaultMode(nodes)
	return fmt.Sprintf("Mode: %s, because it is the safest for %d nodes. --replication chooses another.\n%s\n", mode, nodes, modeEffects[mode])
}
