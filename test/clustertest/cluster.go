package clustertest

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// Config is what a cluster is like. The zero value is three nodes on the loopback,
// with default options but for one.
type Config struct {
	// Size is how many nodes there are; 0 is three.
	Size int
	// Binaries are the programs of the first nodes, in order; "" is the usual one.
	Binaries []string
	// Options are lines of the lock app's block. Unless they say how soon a node is dead,
	// it is after a silence of 15 seconds.
	Options string
	// Network is where the nodes are; nil is the loopback.
	Network *Network
	// Configure makes a node's configuration out of the usual one; nil leaves that.
	Configure func(n *Node, usual string) string
	// Dial connects to a node as its clients do; nil is in the clear.
	Dial func(addr string) (net.Conn, error)
}

// usualSize is how many nodes a cluster has.
const usualSize = 3

// usualOptions leave nodes on a busy machine time: one that gets no processor is not dead.
// Who is killed is known to be, for its connections are refused.
const usualOptions = "failure_timeout 15s"

// Cluster is nodes that serve locks together.
type Cluster struct {
	// Nodes are in the order of their priority, the highest first.
	Nodes []*Node

	tb        testing.TB
	options   string
	configure func(n *Node, usual string) string
}

// Start starts a cluster and waits until it is whole. The test has to close its connections
// in its cleanup at the latest, see [Cluster.AwaitIdle].
func Start(tb testing.TB, config Config) *Cluster {
	tb.Helper()
	c := &Cluster{tb: tb, options: config.Options, configure: config.Configure}
	if !strings.Contains(c.options, "failure_timeout") {
		c.options += "\n" + usualOptions
	}
	if c.configure == nil {
		c.configure = func(_ *Node, usual string) string { return usual }
	}
	if config.Dial == nil {
		config.Dial = func(addr string) (net.Conn, error) { return net.DialTimeout("tcp", addr, time.Second) }
	}
	for range cmp.Or(config.Size, usualSize) {
		if config.Network != nil {
			c.Nodes = append(c.Nodes, config.Network.newNode(tb))
		} else {
			c.Nodes = append(c.Nodes, newNode(tb, FreeAddr(tb)))
		}
	}
	for i, n := range c.Nodes {
		if i < len(config.Binaries) {
			n.Binary = config.Binaries[i]
		}
		n.dial = config.Dial
		n.Write(c.Config(n, c.Addrs()...))
		n.Start()
	}
	c.AwaitWhole()
	tb.Cleanup(c.AwaitIdle)
	return c
}

// Addrs are where the nodes serve.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Config is the configuration of a node in a cluster of these peers.
func (c *Cluster) Config(n *Node, peers ...string) string {
	return c.config(n, fmt.Sprintf(`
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

// WithoutLocks is a configuration of a node that serves no locks.
func (c *Cluster) WithoutLocks(n *Node) string { return c.config(n, "") }

func (c *Cluster) config(n *Node, options string) string {
	return c.configure(n, fmt.Sprintf("{\n\tadmin %s\n\tpersist_config off\n%s\n}\n", n.Admin(), options))
}

// Eventually waits until check returns no error.
func Eventually(tb testing.TB, check func() error) {
	tb.Helper()
	var err error
	for end := time.Now().Add(Patience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if err = check(); err == nil {
			return
		}
	}
	tb.Fatal(err)
}

// AwaitWhole waits until all nodes that run agree on one that is active, and it says
// that the others have all the locks.
func (c *Cluster) AwaitWhole() {
	c.tb.Helper()
	Eventually(c.tb, func() error {
		active := c.Active()
		for _, n := range c.Others(active) {
			if n.Running() && !active.hasInSync(n) {
				return fmt.Errorf("%s does not say that %s has all the locks", active.Addr, n.Addr)
			}
		}
		return nil
	})
}

// Active waits until all nodes that run agree on one that is active, and returns it.
func (c *Cluster) Active() (active *Node) {
	c.tb.Helper()
	Eventually(c.tb, func() error {
		said, err := c.roles()
		if err != nil {
			return err
		}
		active = nil
		for n, r := range said {
			if r.active == n.Addr {
				active = n
			}
		}
		if active == nil {
			return fmt.Errorf("no node that runs is active: %v", said)
		}
		for _, r := range said {
			if r.active != active.Addr {
				return fmt.Errorf("the nodes do not agree on who is active: %v", said)
			}
		}
		return nil
	})
	return active
}

// AwaitActive waits until a node is the active one.
func (c *Cluster) AwaitActive(n *Node) {
	c.tb.Helper()
	Eventually(c.tb, func() error {
		if active := c.Active(); active != n {
			return fmt.Errorf("%s is active, not %s", active.Addr, n.Addr)
		}
		return nil
	})
}

// SayActive returns the nodes that say now that they are active.
func (c *Cluster) SayActive() (active []*Node) {
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		if r, err := n.role(); err == nil && r.active == n.Addr {
			active = append(active, n)
		}
	}
	return active
}

// AwaitActives waits until so many nodes are active, beside each other.
func (c *Cluster) AwaitActives(want int) {
	c.tb.Helper()
	Eventually(c.tb, func() error {
		said, err := c.roles()
		actives := 0
		for n, r := range said {
			if r.active == n.Addr {
				actives++
			}
		}
		if err == nil && actives != want {
			err = fmt.Errorf("%d nodes are active, want %d: %v", actives, want, said)
		}
		return err
	})
}

// roles asks all nodes that run who is active.
func (c *Cluster) roles() (map[*Node]role, error) {
	said := make(map[*Node]role)
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		r, err := n.role()
		if err != nil {
			return nil, fmt.Errorf("asking %s who is active: %w", n.Addr, err)
		}
		said[n] = r
	}
	return said, nil
}

// role is what a node says of itself.
type role struct {
	node string
	// active is the address of the active node; ? for none.
	active string
}

func (r role) String() string { return r.node + " says " + r.active }

func (n *Node) role() (role, error) {
	r := role{node: n.Addr}
	conn, err := n.dial(n.Addr)
	if err != nil {
		return r, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := fmt.Fprintf(conn, "H %s 1\n", rand.Text()); err != nil {
		return r, err
	}
	answer, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return r, err
	}
	var is string
	if _, err := fmt.Sscanf(answer, "H lock/1 %s %s", &is, &r.active); err != nil {
		return r, fmt.Errorf("it answers %q", answer)
	}
	if is == "active" {
		r.active = n.Addr
	}
	return r, nil
}

// Others are the nodes but for one.
func (c *Cluster) Others(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
}
