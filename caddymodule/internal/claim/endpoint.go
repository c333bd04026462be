package claim

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// endpoint is a resolved address. host is an IP address or a wildcard, or the path of a Unix socket
// if port is 0.
type endpoint struct {
	port int
	host string
}

// The wildcards. Go listens at both IPv4 and IPv6 unless the network says which.
const (
	allHosts = "*"
	allIPv4  = "0.0.0.0"
	allIPv6  = "::"
)

// resolveAll resolves addrs, removes duplicates, and sorts the result so that all processes claim
// in the same order.
func resolveAll(addrs []Address) ([]endpoint, error) {
	var endpoints []endpoint
	for _, addr := range addrs {
		ep, err := resolve(addr)
		if err != nil {
			return nil, fmt.Errorf("claiming %s: %w", addr.Address, err)
		}
		endpoints = append(endpoints, ep)
	}
	slices.SortFunc(endpoints, func(a, b endpoint) int { return strings.Compare(a.name(), b.name()) })
	return slices.Compact(endpoints), nil
}

func resolve(addr Address) (endpoint, error) {
	if strings.HasPrefix(addr.Network, "unix") {
		path, err := filepath.Abs(addr.Address)
		return endpoint{host: path}, err
	}
	// This chooses the IP address of a name as net.Listen does.
	resolved, err := net.ResolveTCPAddr(addr.Network, addr.Address)
	if err != nil {
		return endpoint{}, err
	}
	ep := endpoint{port: resolved.Port, host: resolved.AddrPort().Addr().Unmap().String()}
	if resolved.IP == nil || resolved.IP.IsUnspecified() {
		ep.host = map[string]string{"tcp": allHosts, "tcp4": allIPv4, "tcp6": allIPv6}[addr.Network]
	}
	return ep, nil
}

// String formats the endpoint as a listen address.
func (ep endpoint) String() string {
	switch {
	case ep.port == 0:
		return ep.host
	case ep.host == allHosts:
		return net.JoinHostPort("", strconv.Itoa(ep.port))
	default:
		return net.JoinHostPort(ep.host, strconv.Itoa(ep.port))
	}
}

// hasListener reports whether any process listens at the endpoint.
func (ep endpoint) hasListener() bool {
	if ep.port == 0 {
		conn, err := net.Dial("unix", ep.host)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
	// net.Listen does not set SO_REUSEPORT, so it fails if another process listens there.
	network := map[string]string{allIPv4: "tcp4", allIPv6: "tcp6"}[ep.host]
	listener, err := net.Listen(cmp.Or(network, "tcp"), ep.String())
	if err == nil {
		_ = listener.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}

// name returns the name of a TCP endpoint's claim. Other processes parse it, so the format must not
// change.
func (ep endpoint) name() string { return fmt.Sprintf("tcp/%d/%s", ep.port, ep.host) }

// parseName is the inverse of name.
func parseName(name string) (ep endpoint, ok bool) {
	parts := strings.Split(name, "/")
	if len(parts) != 3 || parts[0] != "tcp" {
		return endpoint{}, false
	}
	port, err := strconv.Atoi(parts[1])
	return endpoint{port: port, host: parts[2]}, err == nil
}

// overlaps reports whether a client that dials one of two TCP addresses can reach the other.
func (ep endpoint) overlaps(other endpoint) bool {
	return ep.port == other.port && (ep.host == other.host || ep.includes(other) || other.includes(ep))
}

// includes reports whether ep is a wildcard that the other address is part of.
func (ep endpoint) includes(other endpoint) bool {
	isIPv6 := strings.Contains(other.host, ":")
	return ep.host == allHosts || other.host != allHosts && (ep.host == allIPv4 && !isIPv6 || ep.host == allIPv6 && isIPv6)
}
