package setup

import (
	"net"
	"net/netip"
	"path"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const (
	pageOffset = adminapi.PageOffset
	maxPort    = 65535 - pageOffset
	// maxNodes is the server's limit on peers.
	maxNodes = 16
)

// node is the address of a node.
type node struct {
	host string
	port int
}

// hostName matches a DNS name. Its last label is no number, so a mistyped IP address does not match.
// Like the other large patterns of this package, it is compiled at its use, because every command would pay at its start.
const hostName = `^([a-z0-9_][a-z0-9_-]{0,62}\.)*[0-9]*[a-z_][a-z0-9_-]{0,62}$`

// parseNodes reads names or addresses, each with an optional port.
func parseNodes(args []string) (nodes []node, err error) {
	if len(args) == 0 {
		return nil, cli.UsageErrorf("expected the name or address of each node, such as lock-a.example.com or 10.0.0.1:7301")
	}
	for _, arg := range args {
		addrs, err := input.Addresses(strings.TrimSuffix(arg, ",")) // The shell splits "a, b" after the comma.
		if err != nil {
			return nil, cli.UsageErrorf("address %w", err)
		}
		for _, addr := range addrs {
			n, err := parseNode(addr)
			if err != nil {
				return nil, err
			}
			nodes = append(nodes, n)
		}
	}
	return nodes, nil
}

func parseNode(addr string) (node, error) {
	host, portText, _ := net.SplitHostPort(strings.ToLower(addr)) // A socket has no host.
	host = strings.TrimSuffix(host, ".")
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil && !ip.IsUnspecified() && !ip.IsMulticast() && ip.Zone() == "":
		host = ip.Unmap().String()
	case !regexp.MustCompile(hostName).MatchString(host):
		return node{}, cli.UsageErrorf("other machines cannot dial %q; write a host name or an IP address, such as lock-a.example.com", addr)
	}

	port, err := strconv.Atoi(portText)
	if err != nil || port < 1 || port > maxPort {
		return node{}, cli.UsageErrorf("the port of %s must be from 1 to %d, because the status page takes the port %d above it", addr, maxPort, pageOffset)
	}
	return node{host, port}, nil
}

// checkServerName rejects a name for which Caddy ends every TLS handshake.
func (n node) checkServerName() error {
	if net.ParseIP(n.host) != nil {
		return nil
	}
	if _, err := idna.Lookup.ToASCII(n.host); err != nil {
		return cli.UsageErrorf("TLS does not work with the name %q; use the node's IP address, or a name of letters, digits, dots and single inner hyphens", n.host)
	}
	return nil
}

// checkNodes rejects nodes that cannot form a cluster.
func checkNodes(nodes []node) error {
	if len(nodes) > maxNodes {
		return cli.UsageErrorf("a cluster has at most %d nodes, not %d", maxNodes, len(nodes))
	}
	for i, n := range nodes {
		for _, other := range nodes[:i] {
			switch {
			case n.dir() == other.dir():
				return cli.UsageErrorf("the cluster would have the node %s twice", n.address())
			case n.sharesHost(other) && n.port == other.port:
				return cli.UsageErrorf("%s and %s are the same address; give each node its own port", other.address(), n.address())
			case n.sharesHost(other) && (n.port == other.port+pageOffset || other.port == n.port+pageOffset):
				return cli.UsageErrorf("%s and %s collide, because a status page takes the port %d above its node's; choose another port", other.address(), n.address(), pageOffset)
			case n.isLoopback() != other.isLoopback():
				return cli.UsageErrorf("%s and %s cannot reach each other, because one is a loopback address; write the address that other machines dial", other.address(), n.address())
			}
		}
	}
	return nil
}

// sharesHost reports whether two hosts are known to have the same IP address, without asking DNS.
func (n node) sharesHost(other node) bool {
	isAlias := func(name, ip string) bool { return name == "localhost" && (ip == "127.0.0.1" || ip == "::1") }
	return n.host == other.host || isAlias(n.host, other.host) || isAlias(other.host, n.host)
}

func (n node) address() string { return net.JoinHostPort(n.host, strconv.Itoa(n.port)) }

// page returns the host and port of the node's status page.
func (n node) page() string { return net.JoinHostPort(n.host, strconv.Itoa(n.port+pageOffset)) }

func (n node) url() string { return "https://" + n.page() }

func (n node) isLoopback() bool { return !input.IsElsewhere(n.address()) }

// dir returns the node's folder. Its name has no colon, which scp would take for the end of a host.
func (n node) dir() string {
	name := strings.ReplaceAll(n.host, ":", "_")
	if port := strconv.Itoa(n.port); port != input.DefaultPort {
		name += "_" + port
	}
	return "nodes/" + name
}

func (n node) file(name string) string { return path.Join(n.dir(), name) }

// join lists one property of each node.
func join(nodes []node, property func(node) string, separator string) string {
	words := make([]string, len(nodes))
	for i, n := range nodes {
		words[i] = property(n)
	}
	return strings.Join(words, separator)
}
