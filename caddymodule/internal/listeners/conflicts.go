package listeners

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/mholt/caddy-l4/layer4"
)

// Binding is an address at which any part of the configuration listens.
type Binding struct {
	// description and advice go into the error about a conflict.
	description, advice string
	server              Server
	addr                caddy.NetworkAddress
	// isAdmin marks the admin endpoint. It also conflicts with a wildcard lock server on its port,
	// because local lock clients would reach the admin endpoint instead.
	isAdmin bool
}

// CheckConflicts rejects a server that shares an address with another. Caddy would let both listen,
// and the kernel would split the connections between them. A specific address does not conflict
// with a wildcard, because it receives all of its own connections.
func CheckConflicts(server Server, others []Binding) error {
	for _, addr := range server.Listen {
		for _, other := range others {
			if server.Same(other.server) || len(other.server.Routes) > 0 && reflect.DeepEqual(server.Routes, other.server.Routes) {
				continue
			}
			if overlap(addr, other.addr) || other.isAdmin && isWildcard(addr) && overlap(asWildcard(addr), asWildcard(other.addr)) {
				return fmt.Errorf("locks are served at %s by the %s server %s, and %s listens at %s: connections would reach either of them; %s",
					addr, server.App, server.Name, other.description, other.addr, other.advice)
			}
		}
	}
	return nil
}

// Bindings returns all listen addresses of the configuration, provisioning the layer4 and http apps
// if necessary. locks are the lock servers found so far.
func Bindings(ctx caddy.Context, locks []Server) (found []Binding) {
	add := func(server Server, description, advice string) {
		if i := slices.IndexFunc(locks, server.Same); i >= 0 {
			server.Routes = locks[i].Routes
		}
		for _, addr := range server.Listen {
			found = append(found, Binding{description: description, advice: advice, server: server, addr: addr})
		}
	}
	if app, err := ctx.AppIfConfigured("layer4"); err == nil {
		for name, server := range app.(*layer4.App).Servers {
			add(Server{App: "layer4", Name: name, Listen: parseListen(server.Listen)}, "the layer4 server "+name,
				"use another port, or one server with a route for each protocol and the lock matcher's route first")
		}
	}
	if app, err := ctx.AppIfConfigured("http"); err == nil {
		for name, server := range app.(*caddyhttp.App).Servers {
			description := "the web server " + name
			if name == "remaining_auto_https_redirects" {
				description = "the redirect from HTTP to HTTPS, which 'auto_https disable_redirects' turns off,"
			}
			add(Server{App: "http", Name: name, Listen: parseListen(streamAddresses(server))}, description, "use another port for locks")
		}
	}
	for _, addr := range parseListen(adminListen(ctx)) {
		found = append(found, Binding{description: "the admin endpoint", advice: "use another port for one of them", addr: addr, isAdmin: true})
	}
	return found
}

// streamAddresses returns a web server's addresses, except the ones that serve only HTTP/3 over
// UDP.
func streamAddresses(server *caddyhttp.Server) (listen []string) {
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

// adminListen returns the admin endpoint's address, if it is enabled. It uses reflection because
// Caddy 2.11.9 does not expose the address to modules.
//
// Reliance: caddy.Context has the private field cfg. See TestConflictingAddressesAreRejected.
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
	// With port 0, each listener gets its own port.
	return !otherFamily && a.EndPort != 0 && a.StartPort <= b.EndPort && b.StartPort <= a.EndPort && canonicalHost(a) == canonicalHost(b)
}

func isTCP(addr caddy.NetworkAddress) bool { return strings.HasPrefix(addr.Network, "tcp") }

func isWildcard(addr caddy.NetworkAddress) bool { return isTCP(addr) && canonicalHost(addr) == "" }

// asWildcard returns the wildcard address with the same port.
func asWildcard(addr caddy.NetworkAddress) caddy.NetworkAddress {
	if isTCP(addr) {
		addr.Host = ""
	}
	return addr
}

// canonicalHost returns the host in a comparable form, or "" for a wildcard.
func canonicalHost(addr caddy.NetworkAddress) string {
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
