package caddymodule

import (
	"net"
	"slices"
	"sync"

	"github.com/mholt/caddy-l4/layer4"

	"github.com/caddylock/caddylock/caddymodule/internal/claim"
	"github.com/caddylock/caddylock/caddymodule/internal/handshake"
)

// handshakes is the queue of all guards. It is global because they share the process's cores.
var handshakes handshake.Queue

// paceVar is the connection variable in which Guard passes a pacedConn to Handler.
const paceVar = "lock_pace"

// pacedConn is a [handshake.Conn] in the place of a layer4 connection's socket.
type pacedConn struct {
	*handshake.Conn
	cx *layer4.Connection
}

// handlePaced calls next, and makes a TLS handshake on cx wait for its turn.
func handlePaced(cx *layer4.Connection, next layer4.Handler) error {
	// layer4 needs its own type beneath a UDP connection. A guard in an earlier route may have been here.
	if isUDP(cx) || cx.GetVar(paceVar) != nil {
		return next.Handle(cx)
	}
	paced := pacedConn{handshakes.Pace(cx.Conn), cx}
	defer paced.EndTurn()
	cx.Conn = paced.Conn
	cx.SetVar(paceVar, paced)

	// A matcher may have read the hello already.
	if err := paced.Observe(cx.MatchingBytes()); err != nil {
		return err
	}
	return next.Handle(cx)
}

// endPacing puts the socket back, so that an event loop can take it. cx may be a later layer, such as TLS.
func endPacing(cx *layer4.Connection) {
	paced, ok := cx.GetVar(paceVar).(pacedConn)
	if !ok {
		return
	}
	socket, late := paced.Finish()
	if late {
		lateArrivals.add(portIn(socket.LocalAddr().String()))
	}
	if paced.cx.Conn == paced.Conn { // Otherwise another handler, such as throttle, has put its own layer there.
		paced.cx.Conn = socket
	}
}

// lateArrivals counts the connections that reached the lock handler after they had waited for their turn.
var lateArrivals portCounts

// lateArrivalsAt returns [replication.Settings.AdmittedLate]. Only the advertised port counts, because a rush at
// another one must not hide its failure. If that port is forwarded, any may be behind it. After proxy_protocol,
// a connection has the balancer's port, so it counts only if the balancer uses the same one.
func (a *App) lateArrivalsAt(advertise string) func() uint64 {
	port := portIn(advertise)
	hasPort := func(addr claim.Address) bool { return portIn(addr.Address) == port }
	if !slices.ContainsFunc(a.addrs, hasPort) {
		port = anyPort
	}
	return func() uint64 { return lateArrivals.count(port) }
}

const anyPort = "*"

// portCounts counts connections by their local port. The zero value is ready to use.
type portCounts struct {
	mu     sync.Mutex
	byPort map[string]uint64
}

func (c *portCounts) add(port string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byPort == nil {
		c.byPort = make(map[string]uint64)
	}
	c.byPort[port]++
	c.byPort[anyPort]++
}

func (c *portCounts) count(port string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byPort[port]
}

// portIn returns the port of an address, or "" if it has none.
func portIn(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}
