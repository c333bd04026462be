package caddymodule

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"
)

// clientPort is where clients look for a lock server.
const clientPort = "7301"

// checkPort refuses an address without a port: the system would choose another one at each
// start. An explicit 0 asks for just that.
func checkPort(ctx caddy.Context, server lockServer, log *zap.Logger) error {
	for _, module := range ctx.Modules() {
		app, is := module.(*layer4.App)
		if !is || server.app != "layer4" {
			continue
		}
		for _, text := range app.Servers[server.name].Listen {
			network, host, port, err := caddy.SplitNetworkAddress(caddy.NewReplacer().ReplaceAll(text, ""))
			if err != nil || caddy.IsUnixNetwork(network) || caddy.IsFdNetwork(network) {
				continue
			}
			if port == "" {
				return fmt.Errorf("the layer4 address '%s' has no port (or a variable for it is empty); write '%s', where clients look for locks", text, withPort(network, host))
			}
			if strings.HasPrefix(network, "udp") {
				log.Warn("locks are not served over UDP; listen on tcp or unix", zap.String("event", "udp-not-served"), zap.String("listen", text))
			}
			if port == "0" {
				log.Warn("serving locks on a random port that clients cannot know; set a port such as 7301",
					zap.String("event", "random-port"), zap.String("listen", text))
			}
		}
	}
	return nil
}

// withPort returns what was probably meant by an address without a port.
func withPort(network, host string) string {
	if _, err := strconv.ParseUint(host, 10, 16); err == nil {
		return caddy.JoinNetworkAddress(network, "", host)
	}
	return caddy.JoinNetworkAddress(network, host, clientPort)
}

// neighbour is an address at which the configuration serves something.
type neighbour struct {
	// what is for the operator; advice says how both can be served.
	what, advice string
	server       lockServer
	addr         caddy.NetworkAddress
	// isAdmin: it is the admin endpoint, which clients of this machine must not reach
	// when they dial a lock server that listens at all addresses.
	isAdmin bool
}

// checkNeighbours refuses a server that shares an address with another one: Caddy lets both
// listen, and the system gives each a part of the connections. A server at one address
// beside one at all of them is no conflict: it gets all the connections to its own.
func checkNeighbours(server lockServer, others []neighbour) error {
	for _, addr := range server.listen {
		for _, other := range others {
			if server.isSame(other.server) || len(other.server.routes) > 0 && reflect.DeepEqual(server.routes, other.server.routes) {
				continue
			}
			if overlap(addr, other.addr) || other.isAdmin && isWildcard(addr) && overlap(everywhere(addr), everywhere(other.addr)) {
				return fmt.Errorf("locks are served at %s by the %s server %s, and %s listens at %s: connections would reach either of them; %s",
					addr, server.app, server.name, other.what, other.addr, other.advice)
			}
		}
	}
	return nil
}

// neighbours returns all that the configuration serves. locks are the servers of locks that
// are known.
func neighbours(ctx caddy.Context, locks []lockServer) (found []neighbour) {
	add := func(server lockServer, what, advice string) {
		if i := slices.IndexFunc(locks, server.isSame); i >= 0 {
			server.routes = locks[i].routes
		}
		for _, addr := range server.listen {
			found = append(found, neighbour{what: what, advice: advice, server: server, addr: addr})
		}
	}
	if app, err := ctx.AppIfConfigured("layer4"); err == nil {
		for name, server := range app.(*layer4.App).Servers {
			add(lockServer{app: "layer4", name: name, listen: parseListen(server.Listen)}, "the layer4 server "+name,
				"use another port, or one server with a route for each protocol and the lock matcher's route first")
		}
	}
	if app, err := ctx.AppIfConfigured("http"); err == nil {
		for name, server := range app.(*caddyhttp.App).Servers {
			what := "the web server " + name
			if name == "remaining_auto_https_redirects" {
				what = "the redirect from HTTP to HTTPS, which 'auto_https disable_redirects' turns off,"
			}
			add(lockServer{app: "http", name: name, listen: parseListen(streams(server))}, what,
				"use another port for locks, or share this one as caddymodule/testdata/beside-https.caddyfile does")
		}
	}
	for _, addr := range parseListen(adminListen(ctx)) {
		found = append(found, neighbour{what: "the admin endpoint", advice: "use another port for one of them", addr: addr, isAdmin: true})
	}
	return found
}

// streams returns the addresses at which a web server listens for more than HTTP/3, which
// has a port of UDP.
func streams(server *caddyhttp.Server) (listen []string) {
	for i, addr := range server.Listen {
		protocols := server.Protocols
		if i < len(server.ListenProtocols) && server.ListenProtocols[i] != nil {
			protocols = server.ListenProtocols[i]
		}
		if !slices.Equal(protocols, []string{"h3"}) {
			listen = append(listen, addr)
		}
	}
	return listen
}

// adminListen returns the address of the admin endpoint, if there is one. Caddy 2.11.9 has no
// other way for a module to learn it.
func adminListen(ctx caddy.Context) []string {
	config := reflect.ValueOf(ctx).FieldByName("cfg")
	if config.Kind() != reflect.Pointer || config.IsNil() {
		return nil
	}
	admin := config.Elem().FieldByName("Admin")
	if admin.Kind() != reflect.Pointer {
		return nil
	}
	if admin.IsNil() {
		return []string{caddy.DefaultAdminListen}
	}
	if admin.Elem().FieldByName("Disabled").Bool() {
		return nil
	}
	return []string{cmp.Or(admin.Elem().FieldByName("Listen").String(), caddy.DefaultAdminListen)}
}

// overlap reports whether two listeners would share connections.
func overlap(a, b caddy.NetworkAddress) bool {
	if !isTCP(a) || !isTCP(b) {
		// A socket's path may have its permissions after it.
		pathA, _, _ := strings.Cut(a.Host, "|")
		pathB, _, _ := strings.Cut(b.Host, "|")
		return a.Network == b.Network && (a.IsUnixNetwork() || a.IsFdNetwork()) && pathA == pathB
	}
	otherFamily := a.Network != b.Network && a.Network != "tcp" && b.Network != "tcp"
	// With port 0 each gets one of its own.
	return !otherFamily && a.EndPort != 0 && a.StartPort <= b.EndPort && b.StartPort <= a.EndPort && hostOf(a) == hostOf(b)
}

func isTCP(addr caddy.NetworkAddress) bool { return strings.HasPrefix(addr.Network, "tcp") }

func isWildcard(addr caddy.NetworkAddress) bool { return isTCP(addr) && hostOf(addr) == "" }

// everywhere returns the address for all hosts.
func everywhere(addr caddy.NetworkAddress) caddy.NetworkAddress {
	if isTCP(addr) {
		addr.Host = ""
	}
	return addr
}

// hostOf returns the host in one spelling; "" stands for all addresses.
func hostOf(addr caddy.NetworkAddress) string {
	ip, err := netip.ParseAddr(addr.Host)
	switch {
	case err == nil && ip.IsUnspecified():
		return ""
	case err == nil:
		return ip.Unmap().String()
	case strings.EqualFold(addr.Host, "localhost"):
		return "127.0.0.1"
	}
	return strings.ToLower(addr.Host)
}
