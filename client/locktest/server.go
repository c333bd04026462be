package locktest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/harness"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
)

const (
	// addr names the server in errors and logs. It is never dialled.
	addr = "locktest.invalid:7301"
	// never turns a timeout off.
	never = wire.MaxWait
	// maxLease is the max_lease that "caddylock init" writes.
	maxLease = 14 * 24 * time.Hour
)

// Server is a single lock server without access rules. It has the default limits, but allows leases of 14
// days, as a cluster from "caddylock init" does. Its methods may be called concurrently.
type Server struct {
	t        testing.TB // nil after Start
	node     *replication.Node
	clock    clock
	activity activity
	listener *listener // nil without WithPort
	// turn serialises the methods that wait for clients. It is not a mutex, because a goroutine
	// that waits for a mutex stops the clock of a synctest bubble.
	turn chan struct{}
	// queued caches the number of waiters after queuedAfter decisions. Both are guarded by turn.
	queued      int
	queuedAfter uint64

	mu        sync.Mutex
	endpoints []*endpoint
	// down reports whether new clients start disconnected.
	down   bool
	closed bool
}

// Option configures a [Server].
type Option func(*Server)

// WithSystemClock puts the locks on the clock of package time, and makes [Server.Advance] sleep.
// In a [testing/synctest] bubble, the locks and the code under test then share one virtual clock.
//
// The server's methods sleep for nanoseconds to let other goroutines finish, so round the durations
// that you measure on the bubble's clock.
func WithSystemClock() Option { return func(s *Server) { s.clock.system = true } }

// New starts a server that is closed when the test ends. Its methods report misuse with t.Fatal.
func New(t testing.TB, opts ...Option) *Server {
	s := start(t, opts)
	t.Cleanup(s.Close)
	return s
}

// Start is like [New], for examples and TestMain. The caller must close the server. Its methods
// report misuse with a panic.
func Start(opts ...Option) *Server { return start(nil, opts) }

func start(t testing.TB, opts []Option) *Server {
	s := &Server{t: t, clock: clock{now: time.Now()}, turn: make(chan struct{}, 1)}
	for _, opt := range opts {
		opt(s)
	}
	s.node = replication.NewNodeIn(replication.World{Runtime: s.clock.runtime(), Observers: []replication.Observer{&s.activity}})
	settings := replication.Settings{Options: config.DefaultOptions(), Storage: noStorage{}, Log: zap.NewNop()}
	settings.Options.MaxLease = maxLease
	// A single node needs no heartbeats, and each one would be a step of Advance.
	settings.Options.Heartbeat, settings.Options.FailureTimeout = time.Minute, time.Hour
	if err := s.node.Start(context.Background(), settings); err != nil {
		s.fatalf("starting the server: %v", err)
	}
	// The clients send no pings. Start accepts a timeout of at most a day.
	settings.Options.ClientTimeout = never
	s.node.Reconfigure(settings)

	if s.listener != nil {
		if err := s.listener.start(s.node.Serve); err != nil {
			_ = s.node.Shutdown(context.Background())
			s.fatalf("WithPort: %v", err)
		}
	}
	return s
}

// NewClient returns a client of the server, which stands for one process. It is closed with the
// server. Options for dialling, pings and TLS have no effect.
func (s *Server) NewClient(opts ...client.Option) *client.Client { return s.newClient(false, opts...) }

func (s *Server) newClient(spared bool, opts ...client.Option) *client.Client {
	c, err := s.connect(spared, opts)
	if err != nil {
		s.fatalf("%v", err)
	}
	return c
}

func (s *Server) connect(spared bool, opts []client.Option) (*client.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.New("the server is closed")
	}
	e := &endpoint{clock: &s.clock, server: s, spared: spared}
	if s.down && !spared {
		e.disconnect()
	}
	var err error
	e.client, err = client.New([]string{addr}, append(slices.Clip(opts),
		client.WithDialer(e.dial), client.WithDialTimeout(never), client.WithPing(never, never),
		harness.Option(e).(client.Option))...)
	if err != nil {
		return nil, err
	}
	s.endpoints = append(s.endpoints, e)
	return e.client, nil
}

// Close closes all clients and stops the server. Later calls do nothing.
func (s *Server) Close() {
	defer s.takeTurn()()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	// The errors concern only locks, which end with the server anyway.
	for _, e := range s.allEndpoints() {
		_ = e.client.Close(context.Background())
		e.disconnect()
	}
	if s.listener != nil {
		s.listener.close()
	}
	_ = s.node.Shutdown(context.Background())
}

func (s *Server) allEndpoints() []*endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.endpoints
}

func (s *Server) takeTurn() (end func()) {
	s.turn <- struct{}{}
	return func() { <-s.turn }
}

// fatalf does not return.
func (s *Server) fatalf(format string, args ...any) {
	message := "locktest: " + fmt.Sprintf(format, args...)
	if s.t == nil {
		panic(message)
	}
	s.t.Fatal(message)
}

// noStorage discards the node's state, because the node never restarts.
type noStorage struct{}

func (noStorage) Store(context.Context, string, []byte) error  { return nil }
func (noStorage) Load(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }
func (noStorage) Delete(context.Context, string) error         { return nil }
