//go:build !linux

package clustertest

import (
	"os/exec"
	"testing"
)

// Network is a network with a host for each node, which only Linux can make.
type Network struct{}

// Isolated skips the test.
func Isolated(tb testing.TB, _ ...string) (n *Network, printed string) {
	tb.Helper()
	tb.Skip("only Linux has network namespaces")
	return nil, ""
}

func (*Network) newNode(testing.TB) *Node { panic("clustertest: there is no network") }

// Unplug cannot be called.
func (*Network) Unplug(...*Node) {}

// Plug cannot be called.
func (*Network) Plug(...*Node) {}

// Part cannot be called.
func (*Network) Part(...*Node) {}

// Join cannot be called.
func (*Network) Join(...*Node) {}

// Host is a host on a network.
type Host struct{}

func (*Host) start(cmd *exec.Cmd) error { return cmd.Start() }
