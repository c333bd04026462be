package config

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// Cluster lists the nodes that serve locks together. The zero value is a single node.
type Cluster struct {
	// Advertise is the host:port at which clients and peers reach this node.
	Advertise string
	// Peers are the addresses of all nodes including this one, highest priority first. There may
	// be at most [lockcore.MaxPlaces].
	Peers []string
	// Secrets authenticate the nodes to each other. A node uses the first and accepts all.
	Secrets []string
	// Dial connects to a node, with TLS if needed; nil means plain TCP. The error for a refused
	// connection must match [syscall.ECONNREFUSED].
	Dial func(ctx context.Context, addr string) (net.Conn, error)
}

// MinQuorumPeers is the smallest cluster whose majority outlives a failure.
const MinQuorumPeers = 3

// ValidateFor is like Validate, and also checks that the cluster suits the replication mode.
func (c *Cluster) ValidateFor(o *Options) error {
	if err := c.Validate(); err != nil || !o.Quorum || len(c.Peers) >= MinQuorumPeers {
		return err
	}
	if len(c.Peers) == 2 {
		return errors.New("replication quorum gains nothing with two nodes, because either failure would stop the service; list a third node in peers, or write 'replication sync'")
	}
	return errors.New("replication quorum needs at least three nodes; list them in peers, or write 'journal fsync' for a single node")
}

// Validate checks the addresses and the secret. Its error says what to correct.
func (c *Cluster) Validate() error {
	if len(c.Peers) == 0 {
		return nil
	}
	switch {
	case len(c.Peers) > lockcore.MaxPlaces:
		return fmt.Errorf("peers lists %d nodes; write at most %d", len(c.Peers), lockcore.MaxPlaces)
	case c.Advertise == "":
		return errors.New("advertise is missing; write this node's address from the list of peers")
	case !slices.Contains(c.Peers, c.Advertise):
		return fmt.Errorf("advertise is %s, which is not among peers; write this node's address exactly as peers lists it", c.Advertise)
	case len(c.Peers) > 1 && len(c.Secrets) == 0:
		return errors.New("secret is missing; write one that all peers share, such as 'secret {env.LOCK_SECRET}'")
	}
	for i, addr := range c.Peers {
		if _, port, err := net.SplitHostPort(addr); err != nil || port == "" {
			return fmt.Errorf("peers lists '%s'; write host:port", addr)
		}
		if slices.Contains(c.Peers[:i], addr) {
			return fmt.Errorf("peers lists %s twice; write it once", addr)
		}
	}
	return nil
}
