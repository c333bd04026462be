package listeners

import (
	"encoding/json"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"
)

// Server is a server of the layer4 app or of the http app. An HTTP server can serve locks through
// the layer4 listener wrapper.
type Server struct {
	// App is "layer4" or "http", and Name is the server's name in that app.
	App, Name string
	// Listen holds the server's addresses, with placeholders expanded.
	Listen []caddy.NetworkAddress
	// Routes are the raw layer4 routes.
	Routes layer4.RouteList
	// tls describes TLS that the http app terminates before the routes, in the form of a layer4 tls
	// handler. It is nil if there is none.
	tls json.RawMessage
}

// Same reports whether s and other are the same server of the configuration.
func (s Server) Same(other Server) bool {
	return s.App == other.App && s.Name == other.Name
}

// Find returns servers that have a lock handler. Call it while that handler is being provisioned.
// The result always includes the handler's own server, but may lack others, because Caddy discards
// raw configuration once it is provisioned.
func Find(ctx caddy.Context) (found []Server) {
	for _, module := range ctx.Modules() {
		switch app := module.(type) {
		case *layer4.App:
			for name, server := range app.Servers {
				if ServesLocks(server.Routes) {
					found = append(found, Server{"layer4", name, parseListen(server.Listen), routesAsWritten(ctx, name, server), nil})
				}
			}
		case *caddyhttp.App:
			for name, server := range app.Servers {
				if names, routes := listenerWrappers(server); ServesLocks(routes) {
					found = append(found, Server{"http", name, parseListen(server.Listen), routes, tlsBeforeRoutes(server, names)})
				}
			}
		}
	}
	return found
}

// parseListen parses listen addresses. It skips invalid ones, which the server's own app rejects.
func parseListen(listen []string) (addrs []caddy.NetworkAddress) {
	for _, text := range listen {
		if addr, err := caddy.ParseNetworkAddress(caddy.NewReplacer().ReplaceAll(text, "")); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// AddressesOf returns the addresses of the server whose lock handler is being provisioned.
func AddressesOf(ctx caddy.Context) []caddy.NetworkAddress {
	for _, module := range slices.Backward(ctx.Modules()) {
		switch app := module.(type) {
		case *caddyhttp.App:
			return SiteOf(ctx).Listen
		case *layer4.App:
			// The earlier servers have lost their raw routes, and the later ones have no addresses yet.
			for _, server := range app.Servers {
				hasBegun := len(*privateField[[]caddy.NetworkAddress](server, "listenAddrs", zap.NewNop())) > 0
				if hasBegun && ServesLocks(server.Routes) {
					return parseListen(server.Listen)
				}
			}
			return nil
		}
	}
	return nil
}

// routesAsWritten returns the raw routes of a layer4 server. Caddy has already cleared those before the lock
// handler's route, and one of them may have the tls handler.
//
// Reliance: A context keeps its configuration in the private field cfg, with the raw text of each app that is still
// being provisioned. See TestRemovedCAEndsConnectionsAtEveryKindOfListener.
func routesAsWritten(ctx caddy.Context, name string, server *layer4.Server) (copies layer4.RouteList) {
	var written layer4.App
	config := *privateField[*caddy.Config](&ctx, "cfg", zap.NewNop())
	if config != nil && json.Unmarshal(config.AppsRaw["layer4"], &written) == nil && written.Servers[name] != nil {
		return written.Servers[name].Routes
	}

	for _, route := range server.Routes {
		copies = append(copies, &layer4.Route{MatcherSetsRaw: route.MatcherSetsRaw, HandlersRaw: route.HandlersRaw})
	}
	return copies
}

// listenerWrappers returns the names of an HTTP server's listener wrappers, and the routes in its
// layer4 wrappers.
func listenerWrappers(server *caddyhttp.Server) (names []string, routes layer4.RouteList) {
	for _, raw := range server.ListenerWrappersRaw {
		var wrapper struct {
			Name   string           `json:"wrapper"`
			Routes layer4.RouteList `json:"routes"`
		}
		// Caddy rejects invalid wrappers itself.
		if json.Unmarshal(raw, &wrapper) == nil && wrapper.Name == "layer4" {
			routes = append(routes, wrapper.Routes...)
		}
		names = append(names, wrapper.Name)
	}
	return names, routes
}

// tlsBeforeRoutes returns the value for Server.tls. The http app terminates TLS at the position of
// the tls wrapper, or before all wrappers if that one is not listed.
func tlsBeforeRoutes(server *caddyhttp.Server, wrappers []string) json.RawMessage {
	if len(server.TLSConnPolicies) == 0 || slices.Index(wrappers, "tls") > slices.Index(wrappers, "layer4") {
		return nil
	}
	config, err := json.Marshal(map[string]any{"handler": "tls", "connection_policies": server.TLSConnPolicies})
	if err != nil {
		return nil
	}
	return config
}

// ServesLocks reports whether any of the routes has a lock handler.
func ServesLocks(routes layer4.RouteList) bool {
	for _, route := range routes {
		for _, raw := range route.HandlersRaw {
			var handler any
			if json.Unmarshal(raw, &handler) == nil && hasLockHandler(handler) {
				return true
			}
		}
	}
	return false
}

// hasLockHandler reports whether config is a lock handler or contains one, as in a subroute.
func hasLockHandler(config any) bool {
	switch config := config.(type) {
	case map[string]any:
		if config["handler"] == "lock" {
			return true
		}
		for _, inner := range config {
			if hasLockHandler(inner) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(config, hasLockHandler)
	}
	return false
}
