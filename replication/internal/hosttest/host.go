package hosttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
	"github.com/caddylock/caddylock/test/watchdog"
)

// stopTime returns how long a test gives a node to shut down. Only virtual time can show its speed.
func stopTime() time.Duration {
	if watchdog.InBubble() {
		return 5 * time.Second
	}
	return poll.Timeout
}

// Host simulates a machine. It runs one node at a time and keeps its storage across restarts.
type Host struct {
	TB      testing.TB
	Node    *replication.Node
	Options replication.Options
	Cluster replication.Cluster
	Storage *memstorage.Storage
	// History is nil unless the test gives the history a directory.
	History replication.JournalDir
	Logs    *observer.ObservedLogs
	Log     *zap.Logger
	Audit   *zap.Logger
	Served  sync.WaitGroup
	// checks holds a leak check for each node that the host has run.
	checks []func()
}

// NewHost returns a host whose node is not started yet. At the end of the test the node is killed
// and checked for leaks.
func NewHost(tb testing.TB) *Host {
	watchdog.Watch(tb)
	core, logs := observer.New(zapcore.InfoLevel)
	h := &Host{
		TB: tb, Options: testnode.Options(), Storage: new(memstorage.Storage), Logs: logs, Log: zap.New(core),
	}
	h.ReplaceNode(RealWorld())
	tb.Cleanup(h.cleanup)
	return h
}

// StartedHost returns a host whose node serves.
func StartedHost(tb testing.TB) *Host {
	h := NewHost(tb)
	h.Start()
	return h
}

func (h *Host) Settings() replication.Settings {
	return replication.Settings{Options: h.Options, Cluster: h.Cluster, Storage: h.Storage, History: h.History, Log: h.Log, Audit: h.Audit}
}

// Start starts the node, replacing it first if it has stopped.
func (h *Host) Start() {
	h.TB.Helper()
	if h.HasStopped() {
		h.ReplaceNode(RealWorld())
	}
	if err := h.Node.Start(context.Background(), h.Settings()); err != nil {
		h.TB.Fatalf("starting the node: %v", err)
	}
}

// HasStopped reports whether the node was shut down or killed.
func (h *Host) HasStopped() bool { return h.Node.Parts().Env.Context.Err() != nil }

// Stop shuts the node down gracefully.
func (h *Host) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime())
	defer cancel()
	err := h.Node.Shutdown(ctx)
	h.awaitServed()
	return err
}

// MustStop is like stop, but fails the test on an error.
func (h *Host) MustStop() {
	h.TB.Helper()
	if err := h.Stop(); err != nil {
		h.TB.Fatalf("stopping the node: %v", err)
	}
}

// Reload applies the host's current settings to its node.
func (h *Host) Reload() { h.Node.Reconfigure(h.Settings()) }

// Kill simulates kill -9. The node saves nothing and notifies no client or peer.
func (h *Host) Kill() {
	h.Node.Kill()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	_ = h.Node.Shutdown(over) // Kill ignores a node that was not started.
	h.awaitServed()
}

func (h *Host) awaitServed() {
	nodetest.Await(h.TB, "the node has closed its connections", h.Served.Wait)
}

// cleanup runs after the clients have hung up. It first waits for the node to close their
// connections, because the kill would hide a connection that hangs.
func (h *Host) cleanup() {
	awaitIdle(h.TB, h.Node)
	h.Kill()
	for _, check := range h.checks {
		check()
	}
}

// ReplaceNode installs a new node that is not started yet.
func (h *Host) ReplaceNode(world replication.World) {
	var check func()
	h.Node, check = newCheckedNode(h.TB, world)
	h.checks = append(h.checks, check)
}

// Serve passes sock to the node and closes it when Serve returns, as Caddy does.
func (h *Host) Serve(sock HalfCloser) {
	node := h.Node
	h.Served.Go(func() {
		guarded := &guardedConn{HalfCloser: sock, tb: h.TB}
		err := node.Serve(guarded)
		guarded.returned.Store(true)
		_ = sock.Close()
		if err != nil && !errors.Is(err, replication.ErrTooManyConnections) && !errors.Is(err, replication.ErrStopped) {
			h.TB.Errorf("serving a connection: %v", err)
		}
	})
}

// Listen serves a loopback TCP port until the test ends.
func (h *Host) Listen() (addr string) {
	h.TB.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		h.TB.Fatal(err)
	}
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		for sock, err := listener.Accept(); err == nil; sock, err = listener.Accept() {
			h.Serve(sock.(*net.TCPConn))
		}
	}()
	h.TB.Cleanup(func() {
		_ = listener.Close()
		<-accepting
	})
	return listener.Addr().String()
}

// Check fails the test if an invariant does not hold.
func (h *Host) Check() {
	h.TB.Helper()
	if err := h.Node.Check(); err != nil {
		h.TB.Error(err)
	}
}

// CheckIdle fails the test if closed connections have left something behind. It needs a bubble,
// and lets no time pass.
func (h *Host) CheckIdle() {
	h.TB.Helper()
	synctest.Wait()
	if err := h.Node.CheckIdle(); err != nil {
		h.TB.Error(err)
	}
}

// Count returns how many locks are held and how many acquires wait.
func (h *Host) Count() (held, waiting int) {
	h.Node.Walk(func(*lockcore.Held) { held++ }, func(*lockcore.Waiting) { waiting++ })
	return held, waiting
}

func (h *Host) ExpectHeld(want int) {
	h.TB.Helper()
	if held, _ := h.Count(); held != want {
		h.TB.Errorf("got %d held locks, want %d", held, want)
	}
}

func (h *Host) AwaitWaiters(want int) {
	h.TB.Helper()
	poll.Until(h.TB, fmt.Sprintf("the node has %d waiters", want), func() bool {
		_, waiting := h.Count()
		return waiting == want
	})
}

// IsEmpty reports whether the node has no locks, no waiters and no keys counted against its limit.
func (h *Host) IsEmpty() bool {
	held, waiting := h.Count()
	return held == 0 && waiting == 0 && h.Node.Parts().Ledger.Keys.Used() == 0
}

// Warned reports whether event was logged as a warning or an error.
func (h *Host) Warned(event string) bool {
	for _, entry := range h.Logs.FilterField(zap.String("event", event)).All() {
		if entry.Level >= zapcore.WarnLevel {
			return true
		}
	}
	return false
}

// Warnings returns all messages logged as warnings or errors.
func (h *Host) Warnings() []string {
	var messages []string
	for _, entry := range h.Logs.All() {
		if entry.Level >= zapcore.WarnLevel {
			messages = append(messages, entry.Message)
		}
	}
	return messages
}

// Logged counts the log lines of an event.
func (h *Host) Logged(event string) int { return h.Logs.FilterField(zap.String("event", event)).Len() }

// Connect connects a caller to the node in memory.
func (h *Host) Connect() *nodetest.Caller {
	client, server := nodetest.Pipe()
	h.Serve(server)
	return nodetest.NewCaller(h.TB, client)
}

func RealWorld() replication.World {
	return replication.World{Runtime: env.Real(), NewTransport: engine.NetworkTransport}
}

func (h *Host) Usage(identity string) replication.Usage {
	for _, u := range h.Node.Usages() {
		if u.Identity == identity {
			return u
		}
	}
	return replication.Usage{Identity: identity}
}

// SavedStorage returns the storage of a node that stopped with one lock and one waiter.
func SavedStorage(t *testing.T) *memstorage.Storage {
	t.Helper()
	h := StartedHost(t)
	holder, waiter := h.Connect(), h.Connect()
	holder.Acquire("600", "k")
	waiter.Call("H anna............ 1")
	waiter.Send("A#1 30 0 k")
	h.AwaitWaiters(1)
	h.MustStop()
	return h.Storage
}
