package caddymodule

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

// leastSecret is the length of the shortest secret, in bytes. What a node proves
// with it can be tried out by whoever saw the proof.
const leastSecret = 16

// replicationModes are the words of the option replication, the default first.
var replicationModes = []string{"async", "sync"}

func isSync(mode string) (bool, error) {
	if mode != "" && !slices.Contains(replicationModes, mode) {
		return false, fmt.Errorf("replication is '%s'; write %s", mode, strings.Join(replicationModes, " or "))
	}
	return mode == "sync", nil
}

// resolveCluster returns the cluster with placeholders replaced, or an error that
// says what to write instead. No error shows a secret.
func (a *App) resolveCluster(repl *caddy.Replacer) (replication.Cluster, error) {
	var c replication.Cluster
	if a.Advertise != "" {
		advertise, err := addressesOf(repl, "advertise", a.Advertise)
		if err != nil {
			return c, err
		}
		if len(advertise) != 1 {
			return c, fmt.Errorf("advertise has %d addresses; write only this node's address", len(advertise))
		}
		// A node with a name, and no others.
		c.Advertise, c.Peers = advertise[0], advertise
	}
	peers, err := addressesOf(repl, "peers", a.Peers...)
	if err != nil {
		return c, err
	}
	if len(peers) > 0 {
		c.Peers = peers
		c.Advertise = asListed(c.Advertise, peers)
	}
	if err := checkDistinct(c.Peers); err != nil {
		return c, err
	}
	if c.Secrets, err = secretsOf(repl, a.Secret); err != nil {
		return c, err
	}
	if err := c.Validate(); err != nil {
		return c, err
	}
	return c, a.checkExposure(&c)
}

// warnOfNoPeers tells the operator of a node that is alone although it has options that only
// a cluster needs. Several such nodes each grant the same keys, and none of them can tell.
func (a *App) warnOfNoPeers(log *zap.Logger) {
	isForCluster := a.Advertise != "" || len(a.Secret) > 0 || a.PeerTLS != nil || a.InsecurePeers || a.settings.options.Sync
	if isForCluster && len(a.settings.cluster.Peers) < 2 {
		log.Warn("cluster options are set, but peers lists no other node; list all nodes in peers, or several nodes may grant the same key",
			zap.String("event", "no-peers"))
	}
}

// asListed returns an address as peers spells it: nodes compare addresses letter by letter,
// while case means nothing to those who dial.
func asListed(addr string, peers []string) string {
	if i := slices.IndexFunc(peers, func(peer string) bool { return strings.EqualFold(peer, addr) }); i >= 0 && !slices.Contains(peers, addr) {
		return peers[i]
	}
	return addr
}

// checkDistinct refuses a node that appears twice with capitals in another place. The
// cluster itself compares addresses letter by letter.
func checkDistinct(peers []string) error {
	for i, addr := range peers {
		if same := asListed(addr, peers[:i]); same != addr {
			return fmt.Errorf("peers lists %s and %s, which are the same address; write it once", same, addr)
		}
	}
	return nil
}

// checkExposure refuses peers on other machines in the clear, unless that is what
// the operator asks for.
func (a *App) checkExposure(c *replication.Cluster) error {
	if a.PeerTLS != nil && a.InsecurePeers {
		return errors.New("peer_tls and insecure_peers contradict each other; remove insecure_peers")
	}
	if a.PeerTLS != nil || a.InsecurePeers || len(c.Peers) < 2 || !slices.ContainsFunc(c.Peers, isElsewhere) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(c.Peers), func(addr string) bool { return addr == c.Advertise })
	return fmt.Errorf("the option insecure_peers or peer_tls is missing: nodes on several machines (%s) need one of them; add insecure_peers to reach %s unencrypted, if the network is safe from eavesdropping and tampering, or peer_tls to use TLS",
		strings.Join(c.Peers, " "), others[0])
}

func isElsewhere(addr string) bool { return !isLoopback(addr) }

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback() || host == "localhost"
}

// addressesOf returns the addresses that an option means. Each text may have several.
func addressesOf(repl *caddy.Replacer, option string, texts ...string) ([]string, error) {
	if len(texts) == 0 {
		return nil, nil
	}
	lists := make([]string, len(texts))
	for i, text := range texts {
		var err error
		if lists[i], err = expand(repl, option, text); err != nil {
			return nil, err
		}
	}
	addrs, err := input.Addresses(lists...)
	if err != nil {
		return nil, fmt.Errorf("%s: address %w", option, err)
	}
	for _, addr := range addrs {
		if err := checkNodeAddress(addr); err != nil {
			return nil, fmt.Errorf("%s: address %w", option, err)
		}
	}
	return addrs, nil
}

// nodeAddress reads the address of one node.
func nodeAddress(text string) (string, error) {
	addr, err := input.Address(text)
	if err == nil {
		err = checkNodeAddress(addr)
	}
	return addr, err
}

// checkNodeAddress refuses what only this machine can dial.
func checkNodeAddress(addr string) error {
	const right = "write host:port, such as lock-a.example.com:7301, with the name or address that other machines dial"
	host, _, err := net.SplitHostPort(addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case err != nil || strings.HasPrefix(addr, "unix/"):
		return fmt.Errorf("%q is a local socket; %s", addr, right)
	case ip.IsUnspecified():
		return fmt.Errorf("%q is a wildcard address; %s", addr, right)
	case ip.Zone() != "":
		return fmt.Errorf("%q names a local interface; %s", addr, right)
	}
	return nil
}

// secretsOf returns the secrets that the option means. White space, quotation marks and a
// comma around one do not count, so that nodes agree that have it from different files.
// As it is written it is accepted, too: earlier releases use it like that.
func secretsOf(repl *caddy.Replacer, texts []string) ([]string, error) {
	var secrets, written []string
	for i, text := range texts {
		text, err := expand(repl, "secret", text)
		if err != nil {
			return nil, err
		}
		secret := input.Value("LOCK_SECRET", strings.TrimRight(text, ",; \t\r\n"))
		if len(secret) < leastSecret {
			return nil, fmt.Errorf("secret number %d is %d bytes long; use at least %d, such as the output of 'openssl rand -base64 24'", i+1, len(secret), leastSecret)
		}
		secrets = append(secrets, secret)
		if text != secret {
			written = append(written, text)
		}
	}
	return append(secrets, written...), nil
}

// expand replaces placeholders. One that is empty is refused: a variable that was
// forgotten must not look like an option that was left out.
func expand(repl *caddy.Replacer, option, text string) (string, error) {
	return repl.ReplaceFunc(text, func(name string, value any) (any, error) {
		if _, known := repl.Get(name); !known {
			// The name could be a piece of a secret, so it is not shown.
			return nil, fmt.Errorf(`%s has an unknown placeholder; use one such as {env.NAME}, or \{ for a literal brace`, option)
		}
		if caddy.ToString(value) == "" {
			return nil, emptyPlaceholder(option, name)
		}
		return value, nil
	})
}

func emptyPlaceholder(option, name string) error {
	if path, is := strings.CutPrefix(name, "file."); is {
		return fmt.Errorf("%s has {%s}, but the file %s is empty or cannot be read by caddy", option, name, path)
	}
	return fmt.Errorf("%s has {%s}, which is empty; set it in caddy's environment, or remove it", option, name)
}
