package operator

import (
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// checkMajorityWithout returns an error if the node's quorum would stop serving without it, and
// waiting for another voter can change that.
func checkMajorityWithout(state *adminapi.Status) error {
	q := state.Quorum
	if q == nil || !q.Majority || q.Voters <= q.Needed {
		return nil
	}
	var missing []string
	for _, p := range state.Peers {
		if p.This && !p.Voter {
			return nil
		}
		if !p.This && (!p.Voter || !p.Synced) {
			missing = append(missing, printable(p.Address))
		}
	}
	if len(state.Peers)-1-len(missing) >= q.Needed || len(missing) == 0 {
		return nil
	}
	return cli.ExitErrorf(cli.ExitRefused, "the quorum would lose its majority without %s; first get %s back in sync",
		printable(state.Node), strings.Join(missing, " or "))
}
