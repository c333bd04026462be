package replication

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/watchdog"
)

// stopTime is how long a test gives a node to shut down.
const stopTime = 5 * time.Second

// host simulates a machine. It runs one node at a time and keeps its storage across restarts.
type host struct {
	tb      testing.TB
	node    *Node
	options Options
	cluster Cluster
	storage *fakeStorage
	logs    *observer.ObservedLogs
	log     *zap.Logger
	audit   *zap.Logger
	served  sync.WaitGroup
	// checks holds a leak check for each node that the host has run.
	checks []func()
}

// newHost returns a host whose node is not started yet. At the end of the test the node is killed
// and checked for leaks.
func newHost(tb testing.TB) *host {
	watchdog.Watch(tb)
	core, logs := observer.New(zapcore.InfoLevel)
	h := &host{
		tb: tb, options: DefaultOptions(), storage: newFakeStorage(), logs: logs, log: zap.New(core),
	}
	h.replaceNode(realWorld())
	tb.Cleanup(h.cleanup)
	return h
}

// startedHost returns a host whose node serves.
func startedHost(tb testing.TB) *host {
	h := newHost(tb)
	h.start()
	return h
}

func (h *host) settings() Settings {
	return Settings{Options: h.options, Cluster: h.cluster, Storage: h.storage, Log: h.log, Audit: h.audit}
}

// start starts the node, replacing it first if it has stopped.
func (h *host) start() {
	h.tb.Helper()
	if h.node.phase == stopped {
		h.replaceNode(realWorld())
	}
	if err := h.node.Start(context.Background(), h.settings()); err != nil {
		h.tb.Fatalf("starting the node: %v", err)
	}
}

// stop shuts the node down gracefully.
func (h *host) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	err := h.node.Shutdown(ctx)
	h.awaitServed()
	return err
}

// mustStop is like stop, but fails the test on an error.
func (h *host) mustStop() {
	h.tb.Helper()
	if err := h.stop(); err != nil {
		h.tb.Fatalf("stopping the node: %v", err)
	}
}

// reload applies the host's current settings to its node.
func (h *host) reload() { h.node.Reconfigure(h.settings()) }

// kill simulates kill -9. The node saves nothing and notifies no client or peer.
func (h *host) kill() {
	h.node.Kill()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	_ = h.node.Shutdown(over) // Kill ignores a node that was not started.
	h.awaitServed()
}

func (h *host) awaitServed() {
	nodetest.Await(h.tb, "the node has closed its connections", h.served.Wait)
}

// cleanup runs after the clients have hung up. It first waits for the node to close their
// connections, because the kill would hide a connection that hangs.
func (h *host) cleanup() {
	awaitIdle(h.tb, h.node)
	h.kill()
	for _, check := range h.checks {
		check()
	}
}

// replaceNode installs a new node that is not started yet.
func (h *host) replaceNode(world World) {
	var check func()
	h.node, check = newCheckedNode(h.tb, world)
	h.checks = append(h.checks, check)
}

// serve passes sock to the node and closes it when Serve returns, as Caddy does.
func (h *host) serve(sock halfCloser) {
	node := h.node
	h.served.Go(func() {
		guarded := &guardedConn{halfCloser: sock, tb: h.tb}
		err := node.Serve(guarded)
		guarded.returned.Store(true)
		_ = sock.Close()
		if err != nil && !errors.Is(err, ErrTooManyConnections) && !errors.Is(err, ErrStopped) {
			h.tb.Errorf("serving a connection: %v", err)
		}
	})
}

// listen serves a loopback TCP port until the test ends.
func (h *host) listen() (addr string) {
	h.tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		h.tb.Fatal(err)
	}
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		for sock, err := listener.Accept(); err == nil; sock, err = listener.Accept() {
			h.serve(sock.(*net.TCPConn))
		}
	}()
	h.tb.Cleanup(func() {
		_ = listener.Close()
		<-accepting
	})
	return listener.Addr().String()
}

// check fails the test if an invariant does not hold.
func (h *host) check() {
	h.tb.Helper()
	if err := h.node.Check(); err != nil {
		h.tb.Error(err)
	}
}

// checkIdle fails the test if closed connections have left something behind. It needs a bubble,
// and lets no time pass.
func (h *host) checkIdle() {
	h.tb.Helper()
	synctest.Wait()
	if err := h.node.CheckIdle(); err != nil {
		h.tb.Error(err)
	}
}

// count returns how many locks are held and how many acquires wait.
func (h *host) count() (held, waiting int) {
	h.node.Walk(func(*lockcore.Held) { held++ }, func(*lockcore.Waiting) { waiting++ })
	return held, waiting
}

func (h *host) expectHeld(want int) {
	h.tb.Helper()
	if held, _ := h.count(); held != want {
		h.tb.Errorf("got %d held locks, want %d", held, want)
	}
}

func (h *host) awaitWaiters(want int) {
	h.tb.Helper()
	nodetest.Eventually(h.tb, fmt.Sprintf("the node has %d waiters", want), func() bool {
		_, waiting := h.count()
		return waiting == want
	})
}

// isEmpty reports whether the node has no locks, no waiters and no keys counted against its limit.
func (h *host) isEmpty() bool {
	held, waiting := h.count()
	return held == 0 && waiting == 0 && h.node.ledger.Keys.Used() == 0
}

// warned reports whether event was logged as a warning or an error.
func (h *host) warned(event string) bool {
	for _, entry := range h.logs.FilterField(zap.String("event", event)).All() {
		if entry.Level >= zapcore.WarnLevel {
			return true
		}
	}
	return false
}

// warnings returns all messages logged as warnings or errors.
func (h *host) warnings() []string {
	var messages []string
	for _, entry := range h.logs.All() {
		if entry.Level >= zapcore.WarnLevel {
			messages = append(messages, entry.Message)
		}
	}
	return messages
}

// logged counts the log lines of an event.
func (h *host) logged(event string) int { return h.logs.FilterField(zap.String("event", event)).Len() }

// connect connects a caller to the node in memory.
func (h *host) connect() *nodetest.Caller {
	client, server := nodetest.Pipe()
	h.serve(server)
	return nodetest.NewCaller(h.tb, client)
}

func realWorld() World { return World{Runtime: env.Real(), NewTransport: priority.NetworkTransport} }

func parseToken(t testing.TB, token string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(token, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
