package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/testnode"
)

const largeHistory = "/history?limit=10000"

// crowd sends requests of several teams to one handler, in virtual time.
type crowd struct {
	t       *testing.T
	node    *replication.Node
	handler *Handler
}

func inCrowd(t *testing.T, test func(t *testing.T, c crowd)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := testnode.Start(t, nil)
		defer node.Kill()
		test(t, crowd{t, node, New(Config{
			Node:  func() (Node, error) { return node, nil },
			Admit: Admit{Operators: true},
			Operator: func(_ access.Operators, r *http.Request) (*access.Operator, error) {
				team := *access.Administrator
				team.Name = r.Header.Get("Team")
				return &team, nil
			},
		})})
	})
}

// slowReader accepts no byte of its response, until it leaves.
type slowReader struct {
	http.ResponseWriter
	ctx   context.Context
	leave func()

	mu sync.Mutex
	// offered is the start of the response. It is empty while the request waits.
	offered string
}

func (s *slowReader) Write(data []byte) (int, error) {
	s.mu.Lock()
	s.offered = string(data)
	s.mu.Unlock()
	<-s.ctx.Done()
	return 0, s.ctx.Err()
}

func (s *slowReader) response() string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offered
}

func (s *slowReader) isServed() bool {
	return s.response() != "" && !strings.HasPrefix(s.response(), `{"error"`)
}

func (c crowd) send(team, method, path string) *slowReader {
	reader := &slowReader{ResponseWriter: httptest.NewRecorder()}
	reader.ctx, reader.leave = context.WithCancel(c.t.Context())
	r := httptest.NewRequestWithContext(reader.ctx, method, path, nil)
	r.Header.Set("Team", team)
	go c.handler.ServeHTTP(reader, r)
	synctest.Wait()
	return reader
}

func (c crowd) get(team, path string) *slowReader { return c.send(team, http.MethodGet, path) }

func (c crowd) flood(team, path string, count int) (readers []*slowReader) {
	for range count {
		readers = append(readers, c.get(team, path))
	}
	return readers
}

func TestFortyRequestsOfOneTeamAreAllServedInTurn(t *testing.T) {
	inCrowd(t, func(t *testing.T, c crowd) {
		for path, atOnce := range map[string]int{
			largeHistory: 1, "/keys?limit=1001": 1, "/history/contended?local=true&limit=10000": 1,
			"/history?limit=1000": 8, "/keys": 8, "/browse": 8, "/pools": 8, "/history/series": 8, "/usages": 8,
		} {
			readers := c.flood("billing", path, 40)
			for i, reader := range readers {
				if !reader.isServed() {
					t.Fatalf("%s: request %d got %q in its turn", path, i, reader.response())
				}
				if next := i + atOnce; next < len(readers) && readers[next].response() != "" {
					t.Fatalf("%s: request %d is answered while request %d is still being read", path, next, i)
				}
				reader.leave()
			}
		}

		synctest.Wait()
		if left := len(c.handler.large.queues) + len(c.handler.ordinary.queues); left != 0 {
			t.Errorf("%d queues are left", left)
		}
	})
}

func TestSlowReadersDelayNoStatusEventsPeersOrOtherTeams(t *testing.T) {
	inCrowd(t, func(t *testing.T, c crowd) {
		wantServed := func(team string, paths ...string) {
			t.Helper()
			for _, path := range paths {
				if reader := c.get(team, path); !reader.isServed() {
					t.Errorf("%s got %q for %s, want an answer at once", team, reader.response(), path)
				}
			}
		}

		c.flood("billing", largeHistory, 40)
		wantServed("billing", "/keys?limit=1000", "/history")
		c.flood("billing", "/history", 40)
		c.flood("mail", "/history", 40)
		wantServed("billing", "/status", "/contended", "/denials", "/events")
		wantServed("search", largeHistory, "/history")

		if got := c.send("billing", http.MethodDelete, "/keys/k?token=1").response(); !strings.Contains(got, "not held") {
			t.Errorf("a force-release got %q, want its answer at once", got)
		}

		began := time.Now()
		var a answer
		err := json.Unmarshal(Answer(t.Context(), c.node, []byte(`{"path": "/history", "query": "limit=10000"}`)), &a)
		if err != nil || a.Status != http.StatusOK || time.Since(began) != 0 {
			t.Errorf("a peer got status %d (%v) after %s, want 200 at once", a.Status, err, time.Since(began))
		}
	})
}

// slowLister lists keys until the client leaves.
type slowLister struct{ *replication.Node }

func (slowLister) Locks(ctx context.Context, _ replication.Listing) ([]replication.Lock, bool, error) {
	<-ctx.Done()
	return nil, false, ctx.Err()
}

func TestLargeResponsesOfTwoTeamsAreBuiltOneAtATime(t *testing.T) {
	inCrowd(t, func(t *testing.T, c crowd) {
		c.handler.config.Node = func() (Node, error) { return slowLister{c.node}, nil }
		first := c.get("billing", "/keys?limit=10000")
		second := c.get("search", largeHistory)
		if got := second.response(); got != "" {
			t.Fatalf("got %q while the first response is being built", got)
		}
		first.leave()
		if !second.isServed() {
			t.Errorf("got %q after the first client has left", second.response())
		}
	})
}

func TestRequestIsRefusedAtAFullQueueOrAfterItsWait(t *testing.T) {
	inCrowd(t, func(t *testing.T, c crowd) {
		wantRefusal := func(text string, after time.Duration) {
			t.Helper()
			began, w := time.Now(), httptest.NewRecorder()
			c.handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, largeHistory, nil))
			if w.Code != http.StatusTooManyRequests || !strings.Contains(w.Body.String(), text) || time.Since(began) != after {
				t.Errorf("got %d %s after %s, want 429 with %q after %s", w.Code, w.Body, time.Since(began), text, after)
			}
		}

		readers := c.flood("", largeHistory, 1000)
		wantRefusal("limit of 1000", 0)
		readers[10].leave()
		synctest.Wait()
		wantRefusal("behind your earlier requests", maxTurnWait)
	})
}

// This test is not parallel, because all nodes of the process share the turns.
func TestPeersQuestionsForPoolsTakeTurns(t *testing.T) {
	node := testnode.Start(t, nil)
	gaveUp, cancel := context.WithCancel(t.Context())
	cancel()
	wantStatus := func(path string, want int) {
		t.Helper()
		var a answer
		if err := json.Unmarshal(Answer(gaveUp, node, []byte(`{"path": "`+path+`"}`)), &a); err != nil || a.Status != want {
			t.Errorf("%s: got status %d (%v), want %d", path, a.Status, err, want)
		}
	}

	for range cap(poolAnswers) + 1 { // Each answer returns its turn.
		wantStatus("/pools", http.StatusOK)
	}
	for poolAnswers.take(gaveUp) {
		defer poolAnswers.release()
	}
	wantStatus("/pools", http.StatusTooManyRequests)
	wantStatus("/status", http.StatusOK)
}
