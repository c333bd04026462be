package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
)

// testTimeout bounds every wait for an expected event.
const testTimeout = 30 * time.Second

// server is a single node with its handler at /lock/, behind the same kind of mux as Caddy's admin
// endpoint.
type server struct {
	t       *testing.T
	node    *replication.Node
	handler *Handler
	http    *httptest.Server
	locks   *client.Client
	log     *observer.ObservedLogs
	// nodeLog has the node's log and its audit trail.
	nodeLog *observer.ObservedLogs
}

func newServer(t *testing.T) *server {
	t.Helper()
	t.Parallel()
	core, log := observer.New(zapcore.InfoLevel)
	nodeCore, nodeLog := observer.New(zapcore.InfoLevel)
	node := testnode.Start(t, func(s *replication.Settings) {
		s.Log = zap.New(nodeCore)
		s.Audit = s.Log
	})
	s := &server{t: t, node: node, log: log, nodeLog: nodeLog}
	t.Cleanup(s.wantIdle)
	t.Cleanup(s.stop)
	t.Cleanup(s.wantIdle)
	s.locks = s.newClient()
	s.handler = New(Config{
		Node: func() (Node, error) { return s.node, nil },
		Log:  func() *zap.Logger { return zap.New(core) },
		Operator: func(operators access.Operators, r *http.Request) (*access.Operator, error) {
			if len(operators) == 0 {
				return access.Administrator, nil
			}
			return noOperator(operators, r)
		},
	})
	mux := http.NewServeMux()
	mux.Handle("/lock/", http.StripPrefix("/lock", s.handler))
	s.http = httptest.NewServer(mux)
	t.Cleanup(s.http.Close)
	return s
}

// wantIdle waits until the node and the handler have freed all client resources.
func (s *server) wantIdle() {
	clustertest.AwaitNoLeaks(s.t, s.node.CheckIdle)
	poll.Until(s.t, "no stream is open", func() bool { return s.handler.streams.Load() == 0 })
}

func (s *server) stop() {
	if err := testnode.Stop(s.node); err != nil {
		s.t.Error(err)
	}
}

// newClient returns a lock client that is connected to the node.
func (s *server) newClient() *client.Client {
	s.t.Helper()
	locks, err := client.New([]string{testnode.Listen(s.t, s.node)}, client.WithName("tester"), client.WithUnavailableAfter(testTimeout))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

func (s *server) acquire(key string, options ...client.LockOption) *client.Lock {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()
	lock, err := s.locks.Acquire(ctx, key, append(options, client.WithLease(time.Hour))...)
	if err != nil {
		s.t.Fatalf("acquiring %q: %v", key, err)
	}
	return lock
}

// addWaiter queues a new client for a held key. The channel receives the result of its acquire.
func (s *server) addWaiter(key string, options ...client.LockOption) (ended <-chan error) {
	s.t.Helper()
	before, _, _ := s.node.Lock(key)
	locks, outcome := s.newClient(), make(chan error, 1)
	go func() {
		_, err := locks.Acquire(s.t.Context(), key, append(options, client.WithLease(time.Hour))...)
		outcome <- err
	}()
	poll.Until(s.t, "the client is queued", func() bool {
		now, _, _ := s.node.Lock(key)
		return now.Waiters > before.Waiters
	})
	return outcome
}

// request sends a request for path, unmodified, and decodes the response.
func (s *server) request(method, path string, into any) (status int) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.http.URL+path, http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	resp, err := s.http.Client().Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		s.t.Fatalf("%s %s: got %d with invalid JSON %q: %v", method, path, resp.StatusCode, text, err)
	}
	return resp.StatusCode
}

func (s *server) wantError(method, path string, status int, message string) {
	s.t.Helper()
	var failure struct{ Error string }
	if got := s.request(method, path, &failure); got != status || failure.Error != message {
		s.t.Errorf("%s %s: got %d %q, want %d %q", method, path, got, failure.Error, status, message)
	}
}
