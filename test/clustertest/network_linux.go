package clustertest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// inNetwork says that this process has a network namespace of its own.
const inNetwork = "CADDYLOCK_CLUSTERTEST_IN_NETWORK"

// Network is a network with a host for each node. This process is on it, too.
type Network struct {
	tb    testing.TB
	home  *os.File // the network namespace of this process
	hosts []*Host
}

// Isolated runs a test or benchmark again, in another process with these arguments that
// has a network of its own, and mounts of its own, and returns that network there. It runs
// once there, however often it does here. In the first process Isolated returns nil and what
// the other one has printed, once that has ended; with -test.v one sees it before. Where
// there can be no such network the test is skipped.
func Isolated(tb testing.TB, args ...string) (n *Network, printed string) {
	tb.Helper()
	if os.Getenv(inNetwork) == "" {
		return nil, runIsolated(tb, args)
	}
	home, err := os.Open("/proc/self/ns/net")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = home.Close() })
	n = &Network{tb: tb, home: home}
	n.ip("link set lo up")
	// Without an address of its own a bridge has that of one of its ports, and another
	// one when that is unplugged: then it is the bridge that nobody reaches.
	n.ip("link add bridge address 02:00:00:00:00:01 type bridge")
	n.ip("address add 10.77.0.1/24 dev bridge")
	n.ip("link set bridge up")
	return n, ""
}

func runIsolated(tb testing.TB, args []string) (printed string) {
	tb.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		tb.Skip("no network namespaces without the command ip (iproute2)")
	}
	binary, err := os.Executable()
	if err != nil {
		tb.Fatal(err)
	}
	cmd := exec.Command(binary, append(args[:len(args):len(args)], "-test.count=1", "-test.cpu=")...)
	cmd.Env = append(os.Environ(), inNetwork+"=1")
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
		tb.Skipf("no network namespace can be made here: %v", err)
	}
	if err != nil && testing.Verbose() {
		tb.Fatalf("in a network of its own: %v", err)
	}
	if err != nil {
		tb.Fatalf("in a network of its own: %v\n%s", err, &out)
	}
	return out.String()
}

// ip runs the command ip.
func (n *Network) ip(args string) {
	n.tb.Helper()
	if err := ip(args); err != nil {
		n.tb.Fatal(err)
	}
}

func ip(args string) error {
	if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w\n%s", args, err, out)
	}
	return nil
}

func (n *Network) newNode(tb testing.TB) *Node {
	tb.Helper()
	host := n.NewHost()
	node := newNode(tb, host.addr+":7301")
	node.host = host
	return node
}

// Unplug cuts nodes off from everybody. Nobody is told: what is sent is lost.
func (n *Network) Unplug(nodes ...*Node) {
	n.tb.Helper()
	for _, node := range nodes {
		n.ip("link set " + node.host.port() + " nomaster")
	}
}

// Plug ends what Unplug did.
func (n *Network) Plug(nodes ...*Node) {
	n.tb.Helper()
	for _, node := range nodes {
		n.ip("link set " + node.host.port() + " master bridge")
	}
}

// Part cuts nodes off from each other, but neither from this process nor from nodes
// that are not named.
func (n *Network) Part(nodes ...*Node) { n.isolate("on", nodes) }

// Join ends what Part did.
func (n *Network) Join(nodes ...*Node) { n.isolate("off", nodes) }

func (n *Network) isolate(how string, nodes []*Node) {
	n.tb.Helper()
	for _, node := range nodes {
		n.ip("link set " + node.host.port() + " type bridge_slave isolated " + how)
	}
}
