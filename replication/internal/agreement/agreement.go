// Package agreement notices peers whose secret or settings differ from this node's. Heartbeats carry
// both, so an operator learns of a difference before a failover makes it matter.
//
// The caller serialises all methods.
package agreement

import (
	"strings"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// Checker compares this node with its peers.
type Checker struct {
	env    *env.Env
	config config.Cluster
	// configVersion counts the reloads.
	configVersion int
	mismatches    map[string]*mismatch
}

// Peer is the comparison with one peer. It lasts as long as the link.
type Peer struct {
	Addr string

	secretDiffers bool
	settings      map[string]string
	sentSettings  settingsVersion
}

// NewChecker returns a checker that needs Configure.
func NewChecker(e *env.Env) *Checker {
	return &Checker{env: e, mismatches: make(map[string]*mismatch)}
}

// Configure applies a configuration. Call it at every reload.
func (c *Checker) Configure(cfg config.Cluster) {
	c.config = cfg
	c.configVersion++
}

// SecretMark returns the mark for a heartbeat to the given peer.
func (c *Checker) SecretMark(to string) string { return c.sign("heartbeat", to, "") }

// Heard compares the mark and the settings of a heartbeat. settings may be nil.
func (c *Checker) Heard(p *Peer, secretMark string, settings map[string]string) {
	c.compareSecrets(p, secretMark)
	c.compareSettings(p, settings)
}

// Trouble adds a linked peer's differences to its other trouble, and reports whether there are any.
func (c *Checker) Trouble(p *Peer, other string) (trouble string, differs bool) {
	if trouble = other; p.secretDiffers {
		trouble = "it uses a secret that this node does not know, so the two may fail to reconnect; give both the same secret"
	}
	if m := c.mismatches[p.Addr]; p.settings != nil && m.reported != "" {
		return strings.TrimPrefix(trouble+"; it has "+m.reported+"; configure all nodes alike", "; "), true
	}
	return trouble, p.secretDiffers
}
