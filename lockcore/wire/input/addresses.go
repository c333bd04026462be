package input

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// DefaultPort is the port of an address that has none.
const DefaultPort = "7301"

const addressAdvice = "write host:port, such as lock-a.example.com:" + DefaultPort

// Addresses parses one or more lists of addresses, separated by commas, semicolons or white space.
// It returns at least one address, each as host:port or unix/path. Its errors are worded to follow
// the word "address".
func Addresses(texts ...string) (addrs []string, err error) {
	lines := make([]string, len(texts))
	for i, text := range texts {
		if trim(text) == "" {
			return nil, fmt.Errorf("%q is empty; %s, or leave it out", text, addressAdvice)
		}
		if err := CheckNoSecret(text); err != nil {
			return nil, err
		}
		lines[i] = normalizeList(text)
	}
	if len(texts) == 0 {
		return nil, errors.New("is missing; " + addressAdvice)
	}
	for part := range strings.SplitSeq(strings.Join(lines, "\n"), ",") {
		if trim(part) == "" {
			return nil, fmt.Errorf("%s: there is no address on one side of a comma; write one there, or leave the comma out", quoteList(texts))
		}
		for line := range strings.Lines(part) {
			if addrs, err = appendAddresses(addrs, trim(line)); err != nil {
				return nil, err
			}
		}
	}
	return addrs, nil
}

// quoteList quotes the list for an error message, unless it may contain a password.
func quoteList(texts []string) string {
	if list := strings.Join(texts, " "); !strings.Contains(normalize(list), "@") {
		return strconv.Quote(list)
	}
	return "list"
}

// normalizeList reduces the separators to commas and white space. It leaves a path unchanged.
func normalizeList(text string) string {
	if text = unquote(trim(text)); isPath(text) {
		return text
	}
	return strings.ReplaceAll(normalize(text), ";", ",")
}

// appendAddresses parses addresses separated by white space, or one path, which may contain spaces.
func appendAddresses(addrs []string, line string) ([]string, error) {
	words := []string{line}
	if !isPath(line) {
		words = strings.Fields(normalize(line))
	}
	for _, word := range words {
		addr, err := Address(word)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// isPath reports whether an address is the path of a socket.
func isPath(text string) bool {
	return strings.HasPrefix(text, "unix/") || strings.HasPrefix(text, "unix:/") || strings.HasPrefix(text, "/")
}

// Address parses one address: host:port, a host or [::1], optionally after tcp://, or unix/ and the
// path of a socket.
func Address(text string) (string, error) {
	if err := CheckNoSecret(text); err != nil {
		return "", err
	}
	text = unquote(trim(text))
	if isPath(text) {
		return pathAddress(text)
	}
	addr := strings.Trim(trim(normalize(text)), `"'`)
	if strings.Contains(addr, "@") {
		// Do not quote the address, because it may contain a password.
		return "", errors.New("has a name or a password before an @, which lock servers do not support; " + addressAdvice)
	}
	scheme, rest, found := strings.Cut(addr, "://")
	if found {
		return urlAddress(strings.ToLower(scheme), rest)
	}
	return hostPort(strings.TrimPrefix(addr, "tcp/"))
}

func pathAddress(text string) (string, error) {
	path := strings.TrimPrefix(text, "unix/")
	if url, ok := strings.CutPrefix(path, "unix:"); ok {
		path = "/" + strings.TrimLeft(url, "/")
	}
	if strings.Trim(path, "/") == "" {
		return "", fmt.Errorf("%q has no path; write unix//run/lock.sock", text)
	}
	return "unix/" + path, nil
}

// urlAddress parses the part after scheme://.
func urlAddress(scheme, rest string) (string, error) {
	rest = strings.TrimSuffix(rest, "/")
	switch scheme {
	case "tcp":
		return hostPort(rest)
	case "http":
		if _, _, err := net.SplitHostPort(rest); err == nil {
			return hostPort(rest)
		}
		return "", fmt.Errorf("%q has no port; write %s:%s", scheme+"://"+rest, rest, DefaultPort)
	case "https", "tls", "ssl":
		return "", fmt.Errorf("%q: an address does not turn TLS on; write %s, and set the TLS option", scheme+"://"+rest, rest)
	}
	return "", fmt.Errorf("%q: lock servers do not speak %s; write %s", scheme+"://"+rest, scheme, rest)
}

// hostPort parses host:port, where the port is optional.
func hostPort(addr string) (string, error) {
	fail := func(advice string) (string, error) { return "", fmt.Errorf("%q: %s", addr, advice) }
	if at := strings.IndexFunc(addr, invalidInAddress); at >= 0 {
		return fail(describeRune([]rune(addr[at:])[0]) + " cannot be in an address; " + addressAdvice)
	}
	host, port, err := splitHostPort(addr)
	if err != nil {
		return fail(err.Error())
	}
	if advice := checkHost(host); advice != "" {
		return fail(advice)
	}
	number, err := portNumber(port)
	if err != nil {
		return fail(err.Error())
	}
	if strings.HasSuffix(addr, ":"+number) {
		return addr, nil // Keep the spelling, because nodes compare addresses.
	}
	return net.JoinHostPort(host, number), nil
}

// SplitNetwork splits host:port or unix/path into the arguments of [net.Dial].
func SplitNetwork(addr string) (network, target string) {
	if path, ok := strings.CutPrefix(addr, "unix/"); ok {
		return "unix", path
	}
	return "tcp", addr
}

// IsElsewhere reports whether a result of [Address] may refer to another machine.
func IsElsewhere(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if strings.HasPrefix(addr, "unix/") || err != nil || host == "localhost" {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.Unmap().IsLoopback()
}

// invalidInAddress reports whether r cannot occur in a host, port or IP address.
func invalidInAddress(r rune) bool {
	return r > '~' || r <= ' ' || strings.ContainsRune("!\"#$&'()*+,/;<=>?@\\^`{|}~", r)
}

// splitHostPort is like net.SplitHostPort but defaults to DefaultPort.
func splitHostPort(addr string) (host, port string, err error) {
	inner, bracketed := strings.CutPrefix(addr, "[")
	if inner, whole := strings.CutSuffix(inner, "]"); bracketed && whole {
		return inner, DefaultPort, nil
	}
	if !bracketed && !strings.Contains(addr, ":") {
		if number, err := strconv.ParseUint(addr, 10, 16); err == nil && number > 0 {
			return "", "", fmt.Errorf("a port needs its host; write host:%s", addr)
		}
		return addr, DefaultPort, nil
	}
	host, port, err = net.SplitHostPort(addr)
	switch {
	case err != nil:
		return "", "", fmt.Errorf("write host:port, with an IPv6 address in brackets, as [::1]:%s", DefaultPort)
	case host == "":
		return "", "", fmt.Errorf("there is no host before the port; %s", addressAdvice)
	case port == "":
		return "", "", fmt.Errorf("there is no port after the colon; %s", addressAdvice)
	}
	return host, port, nil
}

// hostPattern matches a host name of any length. A bound in the pattern would cost every start a millisecond.
var hostPattern = lazyRegexp(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_.])?$`)

const maxHostLength = 253

// ipv4Pattern matches text that can only be meant as an IPv4 address.
var ipv4Pattern = lazyRegexp(`^[0-9]+\.[0-9.]*$`)

// checkHost returns advice for an invalid host, or "" for a valid one.
func checkHost(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	switch {
	case ipv4Pattern().MatchString(host):
		return "the host is not a valid IPv4 address; write four numbers up to 255, such as 10.0.0.1:" + DefaultPort
	case len(host) > maxHostLength || !hostPattern().MatchString(host):
		return "the host is neither a name nor an IP address; " + addressAdvice
	}
	return ""
}

// portNumber parses a port number or a service name.
func portNumber(port string) (string, error) {
	if strings.Contains(port, "-") && strings.Trim(port, "0123456789-") == "" {
		return "", errors.New("the port is a range; write one port, and an address for each")
	}
	number, err := net.LookupPort("tcp", port)
	if err != nil || number == 0 {
		return "", errors.New("the port is not a number from 1 to 65535; " + addressAdvice)
	}
	return strconv.Itoa(number), nil
}
