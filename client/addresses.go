package client

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// parseAddrs normalizes the addresses passed to New and drops duplicates. With a custom dialer,
// addresses that only the dialer may understand pass unchanged.
func (o *options) parseAddrs(given []string) ([]string, error) {
	if len(given) == 0 {
		return nil, errors.New("no address given")
	}
	isList := func(addr string) bool { return isListOrInvalid(addr) && !isPathWithComma(addr) }
	if slices.ContainsFunc(given, isPathWithComma) && !slices.ContainsFunc(given, isList) {
		return o.distinct(given), nil
	}
	addrs, err := input.Addresses(given...)
	if err != nil && (!o.customDialer || slices.ContainsFunc(given, isListOrInvalid)) {
		return nil, fmt.Errorf("address %w", err)
	}
	if err != nil {
		addrs = given
	}
	return o.distinct(addrs), nil
}

// isPathWithComma reports whether addr is one socket path that contains a comma. It would be a list
// if a port or another path followed the comma.
func isPathWithComma(addr string) bool {
	path, rest, found := strings.Cut(addr, ",")
	return found && strings.HasPrefix(path, "unix/") && !strings.Contains(rest, ":") && !strings.Contains(rest, "unix/")
}

// isListOrInvalid reports whether addr cannot be a single address, even for a custom dialer.
func isListOrInvalid(addr string) bool {
	return !isAddr(addr) || strings.ContainsAny(addr, ",; \t\r\n")
}

// distinct drops duplicate addresses. It warns about each, because a duplicate adds no redundancy
// and may be a typo.
func (o *options) distinct(addrs []string) (list []string) {
	for _, addr := range addrs {
		if slices.ContainsFunc(list, func(other string) bool { return sameServer(addr, other) }) {
			o.log.Warn("ignoring a duplicate lock server address", "addr", addr)
			continue
		}
		list = append(list, addr)
	}
	return list
}

// sameServer reports whether two addresses are equal. Case matters only in socket paths.
func sameServer(a, b string) bool {
	return a == b || !strings.HasPrefix(a, "unix/") && strings.EqualFold(a, b)
}

// isAddr reports whether addr has the form host:port or unix/path. It is the only check of an
// address that came from a server or is meant for a custom dialer.
func isAddr(addr string) bool {
	network, target := input.SplitNetwork(addr)
	if network == "unix" {
		return target != ""
	}
	host, port, err := net.SplitHostPort(target)
	return err == nil && host != "" && port != ""
}
