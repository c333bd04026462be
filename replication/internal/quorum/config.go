package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// configure sets the cluster configuration. If it has no advertise address, the node uses the address in
// its log and links to no peer, because its data directory may be a copy of a running node's.
func (e *Engine) configure(cfg config.Cluster) {
	if cfg.Advertise == "" {
		cfg = config.Cluster{Advertise: e.raftLog.Identity().Address}
	}
	if len(cfg.Peers) == 0 {
		cfg.Peers = []string{cfg.Advertise}
	}
	e.config = cfg
}

// moved reports whether the log was written by a node with another address. This node must not use the
// log's Raft ID then, because its data directory may be a copy of a running node's.
func (e *Engine) moved() bool { return e.raftLog.Identity().Address != e.config.Advertise }

// isBarred reports whether the log may lack what its Raft ID has promised.
func (e *Engine) isBarred() bool {
	return e.bar != nil && e.raftLog.Identity().Node == e.barred && e.bar.Holds(e.Env.Wall())
}

// abstains reports whether this node must not use the Raft ID of its log.
func (e *Engine) abstains() bool { return e.moved() || e.isBarred() }

// listsNoPeers reports whether the configuration names no other node.
func (e *Engine) listsNoPeers() bool { return len(e.config.Peers) < 2 }

// contradiction returns how the configuration contradicts the log and what the operator should do, or "".
func (e *Engine) contradiction() string {
	switch {
	case slices.ContainsFunc(e.peers, e.hasLocksUnknownTo):
		return "this node's log has locks, but its peers have since founded a quorum without any data, which grants the same keys; " +
			"give them their data and restart them, or stop this node and delete its data if that is outdated"
	case e.moved():
		return fmt.Sprintf("this node's log belongs to %s, but advertise is %s, so it does not vote; write the old address again, "+
			"or start all nodes and run 'caddylock recover' if all addresses have changed", e.raftLog.Identity().Address, e.config.Advertise)
	case e.isBarred() && e.bar.Until.IsZero():
		return "this node does not vote, because " + e.bar.Cause + "; start the other nodes, or run 'caddylock recover' if no majority has a later log"
	case e.isBarred():
		return fmt.Sprintf("this node does not vote before %s, because %s; start the other nodes, wait, or run 'caddylock recover' to accept their loss",
			e.bar.Until.Format(time.RFC3339), e.bar.Cause)
	case e.listsNoPeers() && len(e.voters()) != 1:
		return "this node belongs to a quorum, but its configuration lists no peers; restore advertise, peers and secret, " +
			"or run 'caddylock recover' to serve alone if the other nodes are gone for good"
	}
	return ""
}

// checkConfig returns an error if a new configuration would let this node serve alone, change its address,
// or lose the majority.
func (e *Engine) checkConfig(cfg config.Cluster, o *config.Options) error {
	switch {
	case e.raftLog.Identity().Cluster == 0 && !o.Quorum, e.abstains():
		return nil
	case len(cfg.Peers) < 2 && !e.listsNoPeers() && len(e.raftLog.State().Members) != 1:
		return errors.New("this node belongs to a quorum, and could grant the same keys alone; first change replication on all nodes, then remove the peers")
	case cfg.Advertise != e.config.Advertise && cfg.Advertise != "":
		return fmt.Errorf("this node belongs to a quorum as %s; to change its address, restart it", e.config.Advertise)
	case len(cfg.Peers) < 2 || len(difference(cfg.Peers, e.config.Peers)) == 0:
		return nil
	}
	rest := slices.DeleteFunc(e.voters(), func(m raftlog.Member) bool { return !slices.Contains(cfg.Peers, m.Address) })
	if len(rest) < len(e.voters()) && !e.reachesMajority(rest) {
		return fmt.Errorf("this peers list would lose the majority: only %d of the remaining %d voters are reachable; bring back or remove %s first",
			e.reachable(rest), len(rest), strings.Join(e.missingVoters(), ", "))
	}
	return nil
}

// CheckReload implements [engine.Engine].
func (e *Engine) CheckReload(cfg config.Cluster, o *config.Options) (err error) {
	e.handle(func() { err = e.checkConfig(cfg, o) })
	return err
}

// timeout returns the failure timeout.
func (e *Engine) timeout() time.Duration { return e.Env.Options().FailureTimeout }
