//go:build unix

package conformance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

var errDown = errors.New("the node is not running")

// onNode makes a kind of step whose argument is the number of a node.
func onNode(do func(*play, *node) error) func(*play, step) error {
	return func(p *play, s step) error {
		n, err := p.node(p.vars.Show(s.Args...))
		if err != nil {
			return err
		}
		return do(p, n)
	}
}

func (p *play) node(number string) (*node, error) {
	i, err := strconv.Atoi(number)
	if err != nil || i < 1 || i > len(p.nodes) {
		return nil, fmt.Errorf("%q is not a node from 1 to %d", number, len(p.nodes))
	}
	return p.nodes[i-1], nil
}

func (p *play) start(n *node) error {
	if n.server != nil {
		return errors.New("the node is already running")
	}
	if err := n.start(); err != nil {
		return err
	}
	return p.accept(n)
}

func (p *play) accept(n *node) error {
	if n.front != nil || n.server == nil {
		return nil
	}
	network, addr := "tcp", n.addr
	if path, ok := strings.CutPrefix(addr, "unix/"); ok {
		network, addr = "unix", path
	}
	// Between its fork and its exec, another play's driver holds a copy of the previous listener.
	return p.poll(func() (err error) {
		if n.front, err = net.Listen(network, addr); err == nil {
			p.network.Serve(n.front, n.tls, n.number, n.dial)
		}
		return err
	})
}

func (p *play) stop(n *node) error {
	if n.server == nil {
		return errDown
	}
	ctx, cancel := context.WithTimeout(context.Background(), p.patience)
	defer cancel()
	defer n.kill()
	n.refuse()
	return n.server.Shutdown(ctx)
}

func (p *play) crash(n *node) error {
	if n.server == nil {
		return errDown
	}
	n.kill()
	return nil
}

// removeToken reloads a node with rules that no longer know the access token of the clients.
func (p *play) removeToken(n *node) error {
	if n.server == nil {
		return errDown
	}
	n.settings.Options.Access = access.NewRules(nil, []access.Client{rivalIdentity})
	n.server.Reconfigure(n.settings)
	return nil
}

func (p *play) handoff(to *node) error {
	return p.poll(func() error {
		from, err := p.activeNode()
		if err == nil && from != to {
			_, err = from.server.Handoff(context.Background(), replication.HandoffRequest{To: to.addr})
		}
		if err != nil {
			return err
		}
		return p.checkActive(to)
	})
}

func (p *play) awaitActive(n *node) error {
	return p.poll(func() error { return p.checkActive(n) })
}

func (n *node) isActive() bool { return n.server != nil && n.server.Serving() }

func (p *play) activeNode() (*node, error) {
	if i := slices.IndexFunc(p.nodes, (*node).isActive); i >= 0 {
		return p.nodes[i], nil
	}
	return nil, errors.New("no node is active")
}

func (p *play) checkActive(n *node) error {
	if !n.isActive() {
		return fmt.Errorf("node %d is not active", n.number)
	}
	for _, peer := range p.nodes {
		if peer == n || peer.server == nil || peer.settings.Cluster.Peers == nil {
			continue
		}
		if !slices.Contains(n.server.Status().Synced, peer.addr) || peer.server.Status().Active != n.addr {
			return fmt.Errorf("node %d is not in sync", peer.number)
		}
	}
	return nil
}
