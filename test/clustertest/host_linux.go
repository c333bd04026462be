package clustertest

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/caddytest"
)

// Host is a network namespace attached to a [Network]. It outlives the processes in it.
type Host struct {
	network *Network
	number  int
	addr    string
	ns      *os.File
}

// NewHost adds a host to the network until the test ends.
func (n *Network) NewHost() *Host {
	n.tb.Helper()
	n.hosts++
	h := &Host{network: n, number: n.hosts, addr: fmt.Sprintf("10.77.0.%d", 1+n.hosts)}
	var err error
	n.onLockedThread(func() {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			h.ns, err = os.Open("/proc/thread-self/ns/net")
		}
	})
	if err != nil {
		n.tb.Fatalf("creating a network namespace: %v", err)
	}
	n.tb.Cleanup(func() { _ = h.ns.Close() })
	h.ip("link set lo up")
	// Name our namespace by its file. A process ID would name the namespace of the main thread,
	// which may be visiting a host.
	home := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.home.Fd())
	h.ip(fmt.Sprintf("link add eth0 address %s type veth peer name %s netns %s", h.mac(), h.port(), home))
	h.ip(fmt.Sprintf("address add %s/24 dev eth0", h.addr))
	h.ip("link set eth0 up")
	n.ip(fmt.Sprintf("link set %s master bridge up", h.port()))
	return h
}

// onLockedThread calls f, which may switch the thread's network namespace, and then switches the
// thread back.
func (n *Network) onLockedThread(f func()) {
	runtime.LockOSThread()
	defer func() {
		if err := unix.Setns(int(n.home.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Errorf("leaving a network namespace: %w", err))
		}
		runtime.UnlockOSThread()
	}()
	f()
}

// do calls f in the host's namespace. Sockets and processes that f creates belong to the host,
// unless f creates them in another goroutine.
func (h *Host) do(f func()) {
	h.network.onLockedThread(func() {
		if err := unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Errorf("entering a network namespace: %w", err))
		}
		f()
	})
}

// launch starts caddy on the host.
func (h *Host) launch(home *caddytest.Home) (server *caddytest.Server) {
	h.do(func() { server = home.Launch(home.Path("Caddyfile")) })
	return server
}

// Dial connects from the host to an IP address. A nil host is this process's own namespace.
func (h *Host) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	if h == nil {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	h.do(func() { conn, err = new(net.Dialer).DialContext(ctx, network, addr) })
	return conn, err
}

func (h *Host) ip(args string) { h.do(func() { h.network.ip(args) }) }

// port returns the name of the bridge's end of the host's veth pair.
func (h *Host) port() string { return fmt.Sprintf("port%d", h.number) }

func (h *Host) mac() string { return fmt.Sprintf("02:00:00:00:01:%02x", h.number) }

const unusedMAC = "02:00:00:00:02:00"

// Block silently drops the packets that h sends to other. Packets from other still reach h.
func (h *Host) Block(other *Host) { h.setNeighbour(other, unusedMAC) }

// Unblock undoes [Host.Block].
func (h *Host) Unblock(other *Host) { h.setNeighbour(other, other.mac()) }

func (h *Host) setNeighbour(other *Host, mac string) {
	h.network.tb.Helper()
	h.ip(fmt.Sprintf("neighbour replace %s lladdr %s dev eth0 nud permanent", other.addr, mac))
}
