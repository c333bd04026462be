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

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

// resolveCluster expands and validates the cluster options. Errors never contain a secret.
func (a *App) resolveCluster(repl *caddy.Replacer) (replication.Cluster, error) {
	var c replication.Cluster
	if a.Advertise != "" {
		advertise, err := parseNodeAddresses(repl, "advertise", a.Advertise)
		if err != nil {
			return c, err
		}
		if len(advertise) != 1 {
			return c, fmt.Errorf("advertise has %d addresses; write only this node's address", len(advertise))
		}
		// Without the peers option, the node is a cluster of one.
		c.Advertise, c.Peers = advertise[0], advertise
	}
	peers, err := parseNodeAddresses(repl, "peers", a.Peers...)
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
	if c.Secrets, err = parseSecrets(repl, a.Secret); err != nil {
		return c, err
	}
	if err := c.Validate(); err != nil {
		return c, err
	}
	return c, a.checkPeerEncryption(&c)
}

// warnOfNoPeers warns if the node has cluster options but no peers. Several such nodes would grant
// the same keys without noticing.
func (a *App) warnOfNoPeers(log *zap.Logger) {
	isForCluster := a.Advertise != "" || len(a.Secret) > 0 || a.PeerTLS != nil || a.InsecurePeers || a.settings.options.Sync
	if isForCluster && len(a.settings.cluster.Peers) < 2 {
		log.Warn("cluster options are set, but peers lists no other node; list all nodes in peers, or several nodes may grant the same key",
			zap.String("event", "no-peers"))
	}
}

// asListed returns addr with the capitalization that it has in peers. Host names ignore case, but
// nodes compare addresses exactly.
func asListed(addr string, peers []string) string {
	if i := slices.IndexFunc(peers, func(peer string) bool { return strings.EqualFold(peer, addr) }); i >= 0 && !slices.Contains(peers, addr) {
		return peers[i]
	}
	return addr
}

// checkDistinct rejects addresses that differ only in case, which the cluster would treat as two
// nodes.
func checkDistinct(peers []string) error {
	for i, addr := range peers {
		if same := asListed(addr, peers[:i]); same != addr {
			return fmt.Errorf("peers lists %s and %s, which are the same address; write it once", same, addr)
		}
	}
	return nil
}

// checkPeerEncryption requires either peer_tls or insecure_peers if any node has a non-loopback
// address.
func (a *App) checkPeerEncryption(c *replication.Cluster) error {
	if a.PeerTLS != nil && a.InsecurePeers {
		return errors.New("peer_tls and insecure_peers contradict each other; remove insecure_peers")
	}
	if a.PeerTLS != nil || a.InsecurePeers || len(c.Peers) < 2 || !slices.ContainsFunc(c.Peers, input.IsElsewhere) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(c.Peers), func(addr string) bool { return addr == c.Advertise })
	return fmt.Errorf("the option insecure_peers or peer_tls is missing: nodes on several machines (%s) need one of them; add insecure_peers to reach %s unencrypted, if the network is safe from eavesdropping and tampering, or peer_tls to use TLS",
		strings.Join(c.Peers, " "), others[0])
}

// parseNodeAddresses expands and parses the values of an option. Each value may contain several
// addresses.
func parseNodeAddresses(repl *caddy.Replacer, optionName string, texts ...string) ([]string, error) {
	if len(texts) == 0 {
		return nil, nil
	}
	lists := make([]string, len(texts))
	for i, text := range texts {
		var err error
		if lists[i], err = expand(repl, optionName, text); err != nil {
			return nil, err
		}
	}
	addrs, err := input.Addresses(lists...)
	if err != nil {
		return nil, fmt.Errorf("%s: address %w", optionName, err)
	}
	for _, addr := range addrs {
		if err := checkNodeAddress(addr); err != nil {
			return nil, fmt.Errorf("%s: address %w", optionName, err)
		}
	}
	return addrs, nil
}

// parseNodeAddress parses the address of one node.
func parseNodeAddress(text string) (string, error) {
	addr, err := input.Address(text)
	if err == nil {
		err = checkNodeAddress(addr)
	}
	return addr, err
}

// checkNodeAddress rejects an address that other machines cannot dial.
func checkNodeAddress(addr string) error {
	const advice = "write host:port, such as lock-a.example.com:7301, with the name or address that other machines dial"
	host, _, err := net.SplitHostPort(addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case err != nil || strings.HasPrefix(addr, "unix/"):
		return fmt.Errorf("%q is a local socket; %s", addr, advice)
	case ip.IsUnspecified():
		return fmt.Errorf("%q is a wildcard address; %s", addr, advice)
	case ip.Zone() != "":
		return fmt.Errorf("%q names a local interface; %s", addr, advice)
	}
	return nil
}

// parseSecrets expands the secrets and trims surrounding white space, quotes and commas, so that
// nodes agree even if they read a secret from differently formatted files.
func parseSecrets(repl *caddy.Replacer, texts []string) ([]string, error) {
	var secrets []string
	for i, text := range texts {
		text, err := expand(repl, "secret", text)
		if err != nil {
			return nil, err
		}
		secret := input.Value("LOCK_SECRET", strings.TrimRight(text, ",; \t\r\n"))
		if len(secret) < option.MinSecretBytes {
			return nil, fmt.Errorf("secret number %d is %d bytes long; use at least %d, such as the output of 'openssl rand -base64 24'", i+1, len(secret), option.MinSecretBytes)
		}
		secrets = append(secrets, secret)
	}
	return secrets, nil
}
