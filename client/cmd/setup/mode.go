package setup

import (
	"fmt"
	"strings"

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

// mode returns the value of replication in the settings, or the server's default.
func (c *cluster) mode() string {
	for line := range strings.Lines(c.settings) {
		if isOption("replication")(line) {
			return unquote(strings.Join(wordsOf(line)[1:], " "))
		}
	}
	return "async"
}

// sizeText names the cluster's size and mode, and says if another would be better.
func (c *cluster) sizeText() string {
	size, mode := len(c.nodes), c.mode()
	if size == 1 {
		return "A single node remains.\nIt survives no failure: it keeps its locks across a restart, but grants nothing while it is down."
	}

	text := fmt.Sprintf("The cluster has %d nodes, in the mode %s.", size, mode)
	switch {
	case mode == "quorum" && size%2 == 0:
		text += fmt.Sprintf("\nA quorum of %d survives no more failures than one of %d.", size, size-1)
	case mode != "quorum" && size >= minQuorum:
		text += "\nThat is enough for 'replication quorum', which you can set in " + settingsFile + " afterwards."
	}
	return text
}
