package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/testnode"
)

// actAsOperator attributes all requests to an operator that may see own/*.
func (s *server) actAsOperator() {
	s.t.Helper()
	s.handler.config.Operator = func(operators access.Operators, _ *http.Request) (*access.Operator, error) { return &operators[0], nil }
	s.reload()
}

// reload installs a fresh copy of the rules with that operator.
func (s *server) reload() {
	s.t.Helper()
	options := replication.DefaultOptions()
	options.Access = (&access.Policy{
		Grants:    []access.Grant{{Right: access.Acquire, Prefix: true}},
		Operators: []access.Operator{{Client: access.Client{Name: "anna", Grants: []access.Grant{{Right: access.Look, Key: "own/", Prefix: true}}}}},
	}).Rules()
	s.node.Reconfigure(testnode.Settings(options))
}

func TestOperatorGetsOnlyEventsOfVisibleKeys(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	events := s.follow(t.Context(), "")
	if e := next(t, events); e.Event != "role" {
		t.Errorf("got %+v, want the role event first", e)
	}
	s.acquire("others")
	s.acquire("own/x")
	if e := next(t, events); e.Event != "granted" || e.Key.Text != "own/x" {
		t.Errorf("got %+v, want the grant of own/x", e)
	}
}

// The stream was opened under other rules.
func TestReloadEndsOperatorStream(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	events := s.follow(t.Context(), "?kinds=granted")
	s.acquire("own/x")
	if e := next(t, events); e.Key.Text != "own/x" {
		t.Errorf("got %+v, want the grant of own/x", e)
	}
	s.reload()
	s.acquire("own/y")
	select {
	case e, more := <-events:
		if more {
			t.Errorf("got %+v after the reload, want the end of the stream", e)
		}
	case <-time.After(testTimeout):
		t.Error("the stream is still open after the reload")
	}
}

func TestIdleStreamEndsWhenAccessIsRevoked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		began := time.Now()
		(&stream{w, http.NewResponseController(w)}).pump(t.Context(), nil, new(replication.Watcher), func() bool { return time.Since(began) < time.Minute })
		if lasted := time.Since(began); lasted != time.Minute {
			t.Errorf("stream ended after %s, want 1m", lasted)
		}
	})
}

func TestContendedListsOnlyVisibleKeys(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	for _, key := range []string{"others", "own/x"} {
		s.acquire(key)
		s.addWaiter(key)
	}
	s.addWaiter("others")
	var got adminapi.Contended
	if s.request(http.MethodGet, "/lock/contended?limit=1", &got); len(got.Longest) != 1 || got.Longest[0].Text != "own/x" || len(got.Crowded) != 1 || got.Crowded[0].Text != "own/x" {
		t.Errorf("got longest %+v and crowded %+v, want own/x in both", got.Longest, got.Crowded)
	}
	// Hide ContendedAmong, so that the handler has to filter.
	s.handler.config.Node = func() (Node, error) { return struct{ Node }{s.node}, nil }
	if s.request(http.MethodGet, "/lock/contended", &got); len(got.Longest) != 1 || len(got.Crowded) != 1 {
		t.Errorf("without ContendedAmong: got longest %+v and crowded %+v, want one key each", got.Longest, got.Crowded)
	}
}

func TestDeniedOperatorRequestsAreLoggedWithLimit(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	for range 30 {
		s.wantError("DELETE", "/lock/keys/others?token=1", 403, `operator 'anna' may not force-release the key "others"; to allow it, add 'allow force_release' for this key to the operator's block in access`)
	}
	lines := s.log.FilterField(zap.String("event", "operator-refused")).All()
	if len(lines) == 0 || len(lines) > 20 {
		t.Fatalf("got %d log lines, want 1 to 20", len(lines))
	}
	if fields := lines[0].ContextMap(); fields["method"] != "DELETE" || fields["path"] != "/keys/others" {
		t.Errorf("got log fields %v, want the method and path", fields)
	}
}

// A program that mounts the handler must set Config.Operator.
func TestDefaultConfigAuthenticatesNoOperator(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	s.handler.config.Operator = New(Config{}).config.Operator
	s.wantError("GET", "/lock/status", 403, "the access rules require an operator, but this endpoint cannot authenticate operators")
}
