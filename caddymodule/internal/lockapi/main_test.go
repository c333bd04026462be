package lockapi

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// server is a node and a handler for it, in virtual time.
type server struct {
	*testing.T
	node    *replication.Node
	handler *Handler
	trail   *observer.ObservedLogs
}

// run runs a test with a new server, whose requests must leave nothing behind. change may be nil.
func run(t *testing.T, change func(*replication.Options), test func(s *server)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		node := testnode.Start(t, func(s *replication.Settings) {
			s.Audit = zap.New(core)
			if change != nil {
				change(&s.Options)
			}
		})
		s := &server{T: t, node: node, trail: trail}
		s.handler = s.newHandler()
		t.Cleanup(func() {
			time.Sleep(2 * patience)
			if err := s.node.CheckIdle(); err != nil {
				t.Error(err)
			}
		})
		test(s)
	})
}

func (s *server) newHandler() *Handler {
	return &Handler{
		PauseWriteTimeouts: func(http.ResponseWriter, *http.Request) func() { return func() {} },
		Dial:               s.node.DialActive,
		Caller: func(r *http.Request) replication.Caller {
			return replication.Caller{Addr: netip.MustParseAddrPort(r.RemoteAddr)}
		},
		IsRevoked:          func(*http.Request) bool { return false },
		NamesExpiredClient: func(*http.Request) bool { return false },
		SentURL:            func(r *http.Request) *url.URL { return r.URL },
		IsOwnHost:          func(r *http.Request) bool { return r.Host == "locks.test" },
		DefaultLease:       30 * time.Second,
		MaxLease:           24 * time.Hour,
		Exiting:            context.Background(),
		Memory:             requestmemory.NewBudget(0),
	}
}

// port returns a client of the lock protocol.
func (s *server) port() *nodetest.Caller {
	return nodetest.NewCaller(s, s.node.Connect(replication.Caller{}))
}

// newRequest builds a request from a line such as "POST /key body", and headers such as "Name: value".
func newRequest(ctx context.Context, line string, headers ...string) *http.Request {
	method, rest, _ := strings.Cut(line, " ")
	target, body, _ := strings.Cut(rest, " ")
	r := httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ":")
		r.Header.Add(name, strings.TrimSpace(value))
	}
	return r
}

// answer is a response with its decoded body.
type answer struct {
	*httptest.ResponseRecorder
	Key, Token, Detail string
	KeyBytes           []byte `json:"key_bytes"`
	ErrorCode          string `json:"code"`
	Lease              float64
	Holders, Waiters   int
	Holder             holder
}

func (s *server) serve(r *http.Request) *answer {
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	a := new(answer)
	if err := json.Unmarshal(w.Body.Bytes(), a); err != nil && w.Code != http.StatusNoContent {
		s.Errorf("%s %s: %v in %q", r.Method, r.URL, err, w.Body)
	}
	a.ResponseRecorder = w
	return a
}

// want sends a request and checks the status of its answer.
func (s *server) want(status int, line string, headers ...string) *answer {
	s.Helper()
	a := s.serve(newRequest(s.Context(), line, headers...))
	if a.Code != status {
		s.Errorf("%.200s %q: got %d %s, want %d", line, headers, a.Code, a.Body, status)
	}
	return a
}

// wantProblem is like want, and also checks the format and code of the error.
func (s *server) wantProblem(status int, code, line string, headers ...string) *answer {
	s.Helper()
	a := s.want(status, line, headers...)
	if got := a.Header().Get("Content-Type"); a.ErrorCode != code || got != "application/problem+json" {
		s.Errorf("%.200s: got %s %s, want a problem with the code %s", line, got, a.Body, code)
	}
	return a
}

// start sends a request that waits. hangUp returns when the node has noticed.
func (s *server) start(line string, headers ...string) (answered <-chan *answer, hangUp func()) {
	ctx, cancel := context.WithCancel(s.Context())
	result := make(chan *answer, 1)
	go func() { result <- s.serve(newRequest(ctx, line, headers...)) }()
	synctest.Wait()
	return result, func() { cancel(); synctest.Wait() }
}

// wantState checks the numbers of holders and waiters of the key k.
func (s *server) wantState(holders, waiters int) {
	s.Helper()
	synctest.Wait()
	if a := s.want(200, "GET /k"); a.Holders != holders || a.Waiters != waiters {
		s.Errorf("got %s, want %d holders and %d waiters", a.Body, holders, waiters)
	}
}

// intercept passes each new connection through wrap, which gets its number from 1.
func (s *server) intercept(wrap func(n int, conn net.Conn) net.Conn) {
	n := 0
	s.handler = s.newHandler()
	s.handler.Dial = func(_ context.Context, caller replication.Caller) (net.Conn, error) {
		n++
		return wrap(n, s.node.Connect(caller)), nil
	}
}
