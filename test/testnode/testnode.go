// Package testnode starts a node in the test's process, in real or in virtual time. Use it when a test
// merely needs a lock server:
//
//	node := testnode.Start(t, nil)
//	caller := nodetest.Dial(t, testnode.Listen(t, node))
//
// Package replication/internal/hosttest also restarts a node and plays its peers. Package
// test/clustertest runs nodes inside Caddy processes.
package testnode

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/watchdog"
)

// Options returns the default options. In real time it raises the timeouts that a slow machine can reach.
func Options() replication.Options {
	options := replication.DefaultOptions()
	if !watchdog.InBubble() {
		// A node that gets no CPU for half of this time suspects a pause, and rejects requests.
		options.FailureTimeout = 15 * time.Second
		// A test that speaks the protocol itself does not ping while it waits.
		options.ClientTimeout = time.Hour
	}
	return options
}

// Settings returns the settings of a single node with an empty storage, no journal and no log.
func Settings(options replication.Options) replication.Settings {
	return replication.Settings{Options: options, Storage: new(memstorage.Storage), Log: zap.NewNop()}
}

// InDoubt returns a change of the settings with which a node finds a damaged journal, and so grants nothing for d.
func InDoubt(d time.Duration) func(*replication.Settings) {
	return func(s *replication.Settings) {
		dir := new(memdisk.Dir)
		dir.Put("snapshot", []byte("damaged"))
		s.Journal, s.Options.MaxLease = dir, d
	}
}

// Start starts a node with [Options], and shuts it down at the end of the test. change
// adjusts the [Settings] first, and may be nil.
func Start(tb testing.TB, change func(*replication.Settings)) *replication.Node {
	tb.Helper()
	node := replication.NewNode()
	Run(tb, node, change)
	return node
}

// Run is like [Start] for a node that the test has created, such as one with its own clock.
func Run(tb testing.TB, node *replication.Node, change func(*replication.Settings)) {
	tb.Helper()
	settings := Settings(Options())
	if change != nil {
		change(&settings)
	}
	if err := node.Start(tb.Context(), settings); err != nil {
		tb.Fatalf("starting the node: %v", err)
	}
	tb.Cleanup(func() { _ = Stop(node) }) // The last node of a cluster has no peer to hand off to.
}

// Stop shuts a node down within [poll.Timeout]. Later calls do nothing.
func Stop(node *replication.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), poll.Timeout)
	defer cancel()
	return node.Shutdown(ctx)
}

// Listen serves a node on a loopback port until the test ends.
func Listen(tb testing.TB, node *replication.Node) (addr string) {
	tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = listener.Close() })
	go func() { _ = Serve(node, listener) }()
	return listener.Addr().String()
}

// Serve passes a listener's connections to a node, as Caddy does. It returns the error of Accept.
func Serve(node *replication.Node, listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			_ = node.Serve(conn) // The client receives a rejection as a reply.
			_ = conn.Close()
		}()
	}
}
