package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// Configure sets the configuration. A node without an address goes by the one in its log. It gets no
// links, because its data directory may be a copy.
func (r *Roster) Configure(cfg config.Cluster) {
	if cfg.Advertise == "" {
		cfg = config.Cluster{Advertise: r.Log.Identity().Address}
	}
	if len(cfg.Peers) == 0 {
		cfg.Peers = []string{cfg.Advertise}
	}
	r.Config = cfg
}

// Moved reports whether the log belongs to another address. The node must not use its Raft ID then,
// because its data directory may be a copy.
func (r *Roster) Moved() bool { return r.Log.Identity().Address != r.Config.Advertise }

// ListsNoPeers reports whether the node is configured as a single one.
func (r *Roster) ListsNoPeers() bool { return len(r.Config.Peers) < 2 }

// Contradiction says how the configuration contradicts the log and what to do, or returns "".
func (r *Roster) Contradiction() string {
	switch {
	case r.Moved():
		return fmt.Sprintf("this node's log belongs to %s, but advertise is %s, so it does not vote; write the old address again, "+
			"or start all nodes and run 'caddylock recover' if all addresses have changed", r.Log.Identity().Address, r.Config.Advertise)
	case r.ListsNoPeers() && len(r.Voters()) != 1:
		return "this node belongs to a quorum, but its configuration lists no peers; restore advertise, peers and secret, " +
			"or run 'caddylock recover' to serve alone if the other nodes are gone for good"
	}
	return ""
}

// CheckConfig returns an error if the node cannot go on with a configuration.
func (r *Roster) CheckConfig(cfg config.Cluster, o *config.Options) error {
	switch {
	case r.Log.Identity().Cluster == 0 && !o.Quorum, r.Moved():
		return nil
	case len(cfg.Peers) < 2 && !r.ListsNoPeers() && len(r.Log.State().Members) != 1:
		return errors.New("this node belongs to a quorum, and could grant the same keys alone; first change replication on all nodes, then remove the peers")
	case cfg.Advertise != r.Config.Advertise && cfg.Advertise != "":
		return fmt.Errorf("this node belongs to a quorum as %s; to change its address, restart it", r.Config.Advertise)
	case len(cfg.Peers) < 2 || len(Difference(cfg.Peers, r.Config.Peers)) == 0:
		return nil
	}
	rest := slices.DeleteFunc(r.Voters(), func(m raftlog.Member) bool { return !slices.Contains(cfg.Peers, m.Address) })
	if len(rest) < len(r.Voters()) && !r.ReachesMajority(rest) {
		return fmt.Errorf("this peers list would lose the majority: only %d of the remaining %d voters are reachable; bring back or remove %s first",
			r.Reachable(rest), len(rest), strings.Join(r.MissingVoters(), ", "))
	}
	return nil
}
