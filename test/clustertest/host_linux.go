package clustertest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Host is a host on a network: a network namespace, which processes may end in and
// start in again.
type Host struct {
	network *Network
	number  int
	addr    string
	ns      *os.File
}

// NewHost plugs another host in. It ends with the test.
func (n *Network) NewHost() *Host {
	n.tb.Helper()
	number := len(n.hosts) + 1
	h := &Host{network: n, number: number, addr: fmt.Sprintf("10.77.0.%d", 1+number)}
	var err error
	n.apart(func() {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			h.ns, err = os.Open("/proc/thread-self/ns/net")
		}
	})
	if err != nil {
		n.tb.Fatal(fmt.Errorf("making a network namespace: %w", err))
	}
	n.tb.Cleanup(func() { _ = h.ns.Close() })
	h.ip("link set lo up")
	// By its file: that of the process is what its first thread has at the moment.
	home := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.home.Fd())
	h.ip(fmt.Sprintf("link add eth0 address %s type veth peer name %s netns %s", h.hardware(), h.port(), home))
	h.ip(fmt.Sprintf("address add %s/24 dev eth0", h.addr))
	h.ip("link set eth0 up")
	n.ip(fmt.Sprintf("link set %s master bridge up", h.port()))
	n.hosts = append(n.hosts, h)
	return h
}

// apart calls f in a thread that may change to another network namespace, and brings
// it back.
func (n *Network) apart(f func()) {
	runtime.LockOSThread()
	defer func() {
		if err := unix.Setns(int(n.home.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Errorf("a thread does not come back from a network namespace: %w", err))
		}
		runtime.UnlockOSThread()
	}()
	f()
}

// Do calls f on the host: the sockets that it makes and the processes that it starts
// belong there, but not those of goroutines that it starts.
func (h *Host) Do(f func()) {
	h.network.apart(func() {
		if err := unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Errorf("changing to a network namespace: %w", err))
		}
		f()
	})
}

// start starts a command on the host. It ends with this process at the latest.
func (h *Host) start(cmd *exec.Cmd) (err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	h.Do(func() { err = cmd.Start() })
	return err
}

// Dial connects from the host to an IP address.
func (h *Host) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	h.Do(func() { conn, err = new(net.Dialer).DialContext(ctx, network, addr) })
	return conn, err
}

func (h *Host) ip(args string) {
	h.network.tb.Helper()
	var err error
	h.Do(func() { err = ip(args) })
	if err != nil {
		h.network.tb.Fatal(err)
	}
}

// port is the bridge's end of its cable.
func (h *Host) port() string { return fmt.Sprintf("port%d", h.number) }

func (h *Host) hardware() string { return fmt.Sprintf("02:00:00:00:01:%02x", h.number) }

// Cut loses whatever the host sends to others from now on, without telling anybody. What
// they send arrives.
func (h *Host) Cut(others ...*Host) {
	h.network.tb.Helper()
	for _, other := range others {
		h.reach(other, "02:00:00:00:02:00") // nobody's
	}
}

// Mend ends what Cut did.
func (h *Host) Mend(others ...*Host) {
	h.network.tb.Helper()
	for _, other := range others {
		h.reach(other, other.hardware())
	}
}

func (h *Host) reach(other *Host, hardware string) {
	h.network.tb.Helper()
	h.ip(fmt.Sprintf("neighbour replace %s lladdr %s dev eth0 nud permanent", other.addr, hardware))
}
