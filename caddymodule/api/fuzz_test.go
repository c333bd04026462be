package api

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// FuzzHandler sends arbitrary request lines. The response must be JSON or an event stream, every
// error must have a message, a cursor must lead to the next page, and no lock may end without its
// token.
func FuzzHandler(f *testing.F) {
	node := startNode(f)
	held := len(hardKeys)
	h := New(Config{Node: func() (Node, error) { return node, nil }, Log: zap.NewNop})
	for _, target := range []string{
		"GET /status", "GET /keys", "GET /keys?prefix=a&limit=1&held=true&waiting=false", "GET /keys?after=YQ&limit=3",
		"GET /keys?limit=-1", "GET /keys?limit=1&limit=2", "GET /keys?after=%00", "GET /contended?limit=100", "GET /events?kinds=notable,role&prefix=%zz",
		"GET /keys/%2E%2E", "GET /keys/?key=%FF", "GET /keys/a?key=a", "DELETE /keys/%25?token=18446744073709551615", "DELETE /keys//a?token=1",
		"GET /browse?prefix=a&delimiter=/", "POST /status", "GET /../keys", "GET http://x/keys?%", "OPTIONS *", "GET /keys/a?after=1&limit=1", "DELETE /keys/a?through=1",
	} {
		f.Add(target)
	}
	f.Fuzz(func(t *testing.T, line string) {
		for range 3 { // pages
			r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(line + " HTTP/1.1\r\nHost: lock\r\n\r\n")))
			if err != nil {
				return // An HTTP server would reject it before the handler.
			}
			after := checkResponse(t, h, r)
			if after == "" {
				break
			}
			line = "GET /keys?limit=3&after=" + after
		}
		if locks, _, _ := node.Locks(t.Context(), replication.Listing{Limit: held + 1}); len(locks) != held {
			t.Fatalf("after %q: got %d held locks, want %d", line, len(locks), held)
		}
	})
}

// checkResponse serves r, checks the response, and returns its cursor, if any.
func checkResponse(t *testing.T, h *Handler, r *http.Request) (after string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if r.URL.Path == "/events" {
		cancel() // The stream would never end.
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r.WithContext(ctx))
	if kind := w.Header().Get("Content-Type"); kind == "text/event-stream" {
		return ""
	} else if kind != "application/json" {
		t.Fatalf("%s %s: got content type %q, want JSON", r.Method, r.URL, kind)
	}
	var resp struct{ Error, After string }
	if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
		t.Fatalf("%s %s: got invalid JSON %q: %v", r.Method, r.URL, w.Body, err)
	}
	if (w.Code != http.StatusOK) != (resp.Error != "") || w.Code >= http.StatusInternalServerError {
		t.Fatalf("%s %s: got status %d with error %q", r.Method, r.URL, w.Code, resp.Error)
	}
	return resp.After
}

// startNode returns a node that holds all hardKeys.
func startNode(f *testing.F) *replication.Node {
	node := testnode.Start(f, nil)
	holder := nodetest.NewCaller(f, node.Connect(replication.Caller{}))
	for _, key := range hardKeys {
		holder.Acquire("86400", key)
	}
	return node
}
