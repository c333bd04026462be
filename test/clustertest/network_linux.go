package clustertest

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// inNetworkVariable is set in the process that [Isolated] starts.
const inNetworkVariable = "CADDYLOCK_CLUSTERTEST_IN_NETWORK"

// Network is a bridge that connects this process and a number of hosts.
type Network struct {
	tb    testing.TB
	home  *os.File // the network namespace of this process
	hosts int
}

// Isolated reruns the test binary with args in new network and mount namespaces. The child runs the
// test or benchmark once, whatever -count and -cpu say.
//
// In the child, Isolated returns the network. In the parent, it waits for the child and returns nil
// and the child's output, which -test.v also streams. It skips the test if the system cannot create
// the namespaces.
func Isolated(tb testing.TB, args ...string) (n *Network, printed string) {
	tb.Helper()
	if os.Getenv(inNetworkVariable) == "" {
		return nil, runIsolated(tb, args)
	}
	home, err := os.Open("/proc/self/ns/net")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = home.Close() })
	n = &Network{tb: tb, home: home}
	n.ip("link set lo up")
	// The bridge needs a fixed MAC address. Otherwise it borrows the address of a port, and becomes
	// unreachable when that port is unplugged.
	n.ip("link add bridge address 02:00:00:00:00:01 type bridge")
	n.ip("address add 10.77.0.1/24 dev bridge")
	n.ip("link set bridge up")
	return n, ""
}

func runIsolated(tb testing.TB, args []string) (printed string) {
	tb.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		tb.Skip("network namespaces need the ip command (iproute2)")
	}
	binary, err := os.Executable()
	if err != nil {
		tb.Fatal(err)
	}
	cmd := exec.Command(binary, append(slices.Clip(args), "-test.count=1", "-test.cpu=")...)
	cmd.Env = append(os.Environ(), inNetworkVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}
	var out bytes.Buffer
	cmd.Stdout = &out
	if testing.Verbose() {
		cmd.Stdout = io.MultiWriter(&out, os.Stdout)
	}
	cmd.Stderr = cmd.Stdout
	err = cmd.Run()
	if _, ran := errors.AsType[*exec.ExitError](err); err != nil && !ran {
		tb.Skipf("cannot create a network namespace: %v", err)
	}
	if err != nil && testing.Verbose() {
		tb.Fatalf("in the network namespace: %v", err)
	}
	if err != nil {
		tb.Fatalf("in the network namespace: %v\n%s", err, &out)
	}
	return out.String()
}

// ip runs ip(8) and fails the test on an error.
func (n *Network) ip(args string) {
	n.tb.Helper()
	n.run("ip", args)
}

func (n *Network) run(program, args string) {
	n.tb.Helper()
	if out, err := exec.Command(program, strings.Fields(args)...).CombinedOutput(); err != nil {
		n.tb.Fatalf("%s %s: %v\n%s", program, args, err, out)
	}
}

// Throttle limits the traffic to a node to a rate such as "4mbit". Up to a second of it waits in a queue.
func (n *Network) Throttle(node *Node, rate string) {
	n.run("tc", "qdisc add dev "+node.host.port()+" root tbf rate "+rate+" burst 16kb latency 1s")
}

func (n *Network) newNode(tb testing.TB) *Node {
	tb.Helper()
	host := n.NewHost()
	node := newNode(tb, host.addr+":7301")
	node.host = host
	return node
}

// Unplug silently drops all packets to and from a node.
func (n *Network) Unplug(node *Node) { n.ip("link set " + node.host.port() + " nomaster") }

// Plug undoes [Network.Unplug].
func (n *Network) Plug(node *Node) { n.ip("link set " + node.host.port() + " master bridge") }

// Partition drops all packets between the nodes. This process and other nodes still reach them.
func (n *Network) Partition(nodes ...*Node) { n.isolate("on", nodes) }

// Heal undoes [Network.Partition].
func (n *Network) Heal(nodes ...*Node) { n.isolate("off", nodes) }

func (n *Network) isolate(onOrOff string, nodes []*Node) {
	n.tb.Helper()
	for _, node := range nodes {
		n.ip("link set " + node.host.port() + " type bridge_slave isolated " + onOrOff)
	}
}
