package listeners

import (
	"context"
	"net"
	"slices"

	"github.com/caddyserver/caddy/v2"
)

// IsOwn reports whether a TCP connection that this process has dialled ends at one of its own servers. It
// cannot see through a proxy or a forwarded port.
func IsOwn(ctx context.Context, conn net.Conn, servers []Server) bool {
	local, remote := conn.LocalAddr().(*net.TCPAddr), conn.RemoteAddr().(*net.TCPAddr)
	accepts := func(addr caddy.NetworkAddress) bool {
		if !isTCP(addr) || uint(remote.Port) < addr.StartPort || uint(remote.Port) > addr.EndPort {
			return false
		}
		if isWildcard(addr) { // The system reaches an address of its own from that same address.
			return remote.IP.IsLoopback() || remote.IP.Equal(local.IP)
		}
		bound, _ := net.DefaultResolver.LookupIP(ctx, "ip", addr.Host)
		return slices.ContainsFunc(bound, remote.IP.Equal)
	}
	return slices.ContainsFunc(servers, func(s Server) bool { return slices.ContainsFunc(s.Listen, accepts) })
}
