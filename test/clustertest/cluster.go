package clustertest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/watchdog"
)

// Config describes a cluster. The zero value is three nodes on the loopback interface.
type Config struct {
	// Size is the number of nodes. The default is 3.
	Size int
	// Addrs, if not nil, has the loopback address of each node. The default is free ports.
	Addrs []string
	// Binaries sets [Node.Binary] for the first nodes, in order.
	Binaries []string
	// Options holds lines for the lock block of the Caddyfile. Unless they set failure_timeout, it
	// is 15 seconds.
	Options string
	// Network, if not nil, gives each node its own host.
	Network *Network
	// Configure, if not nil, derives a node's Caddyfile from the generated one.
	Configure func(n *Node, base string) string
	// Dial connects to a node as a client. The default is plain TCP.
	Dial func(addr string) (net.Conn, error)
}

const defaultSize = 3

// defaultOptions keeps a node that is starved of CPU from being declared dead. A killed node is
// still detected at once, because connections to it are refused.
const defaultOptions = "failure_timeout 15s"

// Cluster is a set of nodes that serve locks together.
type Cluster struct {
	// Nodes is ordered by priority, highest first.
	Nodes []*Node

	tb        testing.TB
	options   string
	configure func(n *Node, base string) string
}

// Start starts a cluster and waits until it is in sync, with its first node active. The test must close
// its connections in its cleanup at the latest; see [Cluster.AwaitIdle].
func Start(tb testing.TB, config Config) *Cluster {
	tb.Helper()
	c := New(tb, config)
	for _, n := range c.Nodes {
		n.Start()
	}
	c.AwaitInSync()
	if winner := c.Active(); winner != c.Nodes[0] { // On a busy machine another node can win the start.
		if strings.Contains(c.options, "failback_delay") {
			c.Restart(winner) // A stop hands the role back in every release.
		}
		c.AwaitActive(c.Nodes[0])
		c.AwaitInSync()
	}
	tb.Cleanup(c.AwaitIdle)
	return c
}

// New returns a cluster whose nodes are configured, but have not started.
func New(tb testing.TB, config Config) *Cluster {
	tb.Helper()
	watchdog.FailFast(tb)
	c := &Cluster{tb: tb, options: config.Options, configure: config.Configure}
	if !strings.Contains(c.options, "failure_timeout") {
		c.options += "\n" + defaultOptions
	}
	if c.configure == nil {
		c.configure = func(_ *Node, base string) string { return base }
	}
	if config.Dial == nil {
		config.Dial = func(addr string) (net.Conn, error) { return net.DialTimeout("tcp", addr, time.Second) }
	}
	for i := range cmp.Or(config.Size, defaultSize) {
		switch {
		case config.Network != nil:
			c.Nodes = append(c.Nodes, config.Network.newNode(tb))
		case config.Addrs != nil:
			c.Nodes = append(c.Nodes, newNode(tb, config.Addrs[i]))
		default:
			c.Nodes = append(c.Nodes, newNode(tb, ports.Free(tb)))
		}
	}
	for i, n := range c.Nodes {
		if i < len(config.Binaries) {
			n.Binary = config.Binaries[i]
		}
		n.dial = config.Dial
		n.Write(c.Config(n, c.Addrs()...))
	}
	return c
}

// Addrs returns the addresses of the nodes.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Config returns the Caddyfile of n with the given list of peers.
func (c *Cluster) Config(n *Node, peers ...string) string {
	return c.caddyfile(n, fmt.Sprintf(`
	lock {
		advertise %s
		peers %s
		secret "known to all nodes"
		insecure_peers
		%s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}
	}`, n.Addr, strings.Join(peers, " "), c.options, n.Addr))
}

// caddyfile returns a Caddyfile for n with the given global options.
func (c *Cluster) caddyfile(n *Node, options string) string {
	return c.configure(n, fmt.Sprintf("{\n\tadmin %s\n\tpersist_config off\n%s\n}\n", n.Admin(), options))
}

// await polls check for up to [Timeout], because the processes may still be starting.
func (c *Cluster) await(check func() error) {
	c.tb.Helper()
	if err := poll.Within(context.Background(), Timeout, check); err != nil {
		c.tb.Fatal(err)
	}
}

// AwaitInSync waits until the running nodes agree on the active node, and that node reports all the
// others as in sync.
func (c *Cluster) AwaitInSync() {
	c.tb.Helper()
	c.await(func() error {
		active := c.Active()
		for _, n := range c.Others(active) {
			if n.Running() && !active.hasInSync(n) {
				return fmt.Errorf("%s does not report %s as in sync", active.Addr, n.Addr)
			}
		}
		return nil
	})
}

// Active waits until the running nodes agree on the active node, and returns it.
func (c *Cluster) Active() (active *Node) {
	c.tb.Helper()
	c.await(func() error {
		active = nil
		named := make(map[string][]string) // the nodes that name each address as active
		for _, n := range c.Running() {
			addr, err := n.activeAddr()
			if err != nil {
				return fmt.Errorf("asking %s for the active node: %w", n.Addr, err)
			}
			named[addr] = append(named[addr], n.Addr)
			if addr == n.Addr {
				active = n
			}
		}
		if active == nil || len(named) > 1 {
			return fmt.Errorf("the nodes do not agree on a running active node: %v", named)
		}
		return nil
	})
	return active
}

// AwaitActive waits until the running nodes agree that n is active.
func (c *Cluster) AwaitActive(n *Node) {
	c.tb.Helper()
	c.await(func() error {
		if active := c.Active(); active != n {
			return fmt.Errorf("%s is active, want %s", active.Addr, n.Addr)
		}
		return nil
	})
}

// ActiveNodes returns the nodes that currently claim to be active.
func (c *Cluster) ActiveNodes() []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool {
		addr, err := n.activeAddr()
		return err != nil || addr != n.Addr
	})
}

// Running returns the nodes whose processes are running.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
}

// Others returns all nodes except n.
func (c *Cluster) Others(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
}

// Restart stops n gracefully, starts it again, and waits until the cluster is in sync.
func (c *Cluster) Restart(n *Node) {
	c.tb.Helper()
	n.Stop()
	n.Start()
	c.AwaitInSync()
}
