//go:build !linux

package clustertest

import (
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
)

// Network is available on Linux only.
type Network struct{}

// Isolated skips the test.
func Isolated(tb testing.TB, _ ...string) (n *Network, printed string) {
	tb.Helper()
	tb.Skip("only Linux has network namespaces")
	return nil, ""
}

func (*Network) newNode(testing.TB) *Node { panic("clustertest: there is no network") }

// Unplug is a stub.
func (*Network) Unplug(*Node) {}

// Plug is a stub.
func (*Network) Plug(*Node) {}

// Partition is a stub.
func (*Network) Partition(...*Node) {}

// Heal is a stub.
func (*Network) Heal(...*Node) {}

// Host is available on Linux only.
type Host struct{}

func (*Host) launch(*caddytest.Home) *caddytest.Server { panic("clustertest: there is no network") }
