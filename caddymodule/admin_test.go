package caddymodule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/clustertest"
)

// fakeNode hands off, or fails to, and notes what it was asked for.
type fakeNode struct {
	err   error
	asked replication.Handover
}

func (f *fakeNode) Options() replication.Options { return replication.DefaultOptions() }

func (f *fakeNode) Handoff(_ context.Context, h replication.Handover) (string, error) {
	f.asked = h
	if f.err != nil {
		return "", f.err
	}
	return "lock-b:7301", nil
}

// post asks an admin module for a handoff of a node, and returns the answer.
func post(t *testing.T, node *fakeNode, query, body string) (status int, answer map[string]string) {
	t.Helper()
	a := newAdmin()
	a.node = func() (handoffNode, error) { return node, nil }
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/lock/handoff"+query, strings.NewReader(body))
	if err := a.handoff(w, r); err != nil {
		failure, ok := errors.AsType[caddy.APIError](err)
		if !ok {
			t.Fatalf("the error %v has no status", err)
		}
		return failure.HTTPStatus, map[string]string{"error": failure.Error()}
	}
	if err := json.NewDecoder(w.Body).Decode(&answer); err != nil {
		t.Fatal(err)
	}
	return w.Code, answer
}

func TestAHandoffIsAskedForInTheQueryOrInTheBody(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		query, body string
		want        replication.Handover
	}{
		{"", "", replication.Handover{}},
		{"", "{}", replication.Handover{}},
		{"?to=lock-b:7301&for=30m", "", replication.Handover{To: "lock-b:7301", Keep: 30 * time.Minute}},
		{"", `{"to": "lock-b:7301", "for": "1d"}`, replication.Handover{To: "lock-b:7301", Keep: 24 * time.Hour}},
		{"?for=30m", `{"to": "[::1]:7301"}`, replication.Handover{To: "[::1]:7301", Keep: 30 * time.Minute}},
		{"?for=30m", `{"for": "1h"}`, replication.Handover{Keep: time.Hour}},
		{"?for=0", "", replication.Handover{}},
	} {
		node := new(fakeNode)
		status, answer := post(t, node, c.query, c.body)
		c.want.By.Addr = "192.0.2.1:1234" // that of httptest
		if status != http.StatusOK || answer["active"] != "lock-b:7301" || node.asked != c.want {
			t.Errorf("%s %s: status %d, answer %v, the node is asked for %+v, want %+v", c.query, c.body, status, answer, node.asked, c.want)
		}
	}
}

func TestAWrongWishForAHandoffIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ query, body, want string }{
		{"?too=lock-b:7301", "", "unknown parameter 'too'; use 'to' or 'for'"},
		{"?to=lock-b:x", "", `to: address "lock-b:x": the port is not a number from 1 to 65535`},
		{"?for=30m;to=lock-b:7301", "", "reading the query: invalid semicolon separator in query; write to=ADDRESS&for=DURATION"},
		{"?to=lock%zz:7301", "", `reading the query: invalid URL escape "%zz"`},
		{"?for=30m&for=2h", "", "the parameter for appears twice; write it once"},
		{"?for=30", "", "for is '30': it needs a unit: write 30s for seconds"},
		{"?for=-1m", "", "for is '-1m'; write a duration"},
		{"?for=31d", "", "for is '31d'; write a duration"},
		{"", `{"too": "lock-b:7301"}`, `unknown field "too"`},
		{"", `{"for": 30}`, `write a JSON object such as {"to": "lock-b.example.com:7301", "for": "30m"}, or send no body`},
		{"", "to=lock-b:7301", "write a JSON object such as "},
		{"", `{"to": "` + strings.Repeat("x", maxHandoffBody) + `"}`, "reading the body: "},
	} {
		node := new(fakeNode)
		status, answer := post(t, node, c.query, c.body)
		if status != http.StatusBadRequest || !strings.Contains(answer["error"], c.want) {
			t.Errorf("%s %s: status %d, %q, want %q", c.query, c.body, status, answer["error"], c.want)
		}
	}
}

func TestAHandoffThatFailsSaysWhy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err    error
		status int
	}{
		{replication.ErrNotActive, http.StatusConflict},
		{fmt.Errorf("asking: %w", replication.ErrNoSuccessor), http.StatusConflict},
		{context.DeadlineExceeded, http.StatusInternalServerError},
	} {
		status, answer := post(t, &fakeNode{err: c.err}, "", "")
		if status != c.status || !strings.Contains(answer["error"], c.err.Error()) {
			t.Errorf("%v: status %d, %q, want %d", c.err, status, answer["error"], c.status)
		}
	}
}

// request asks Caddy's admin endpoint.
func request(t *testing.T, method, url string) (status int, body string) {
	t.Helper()
	return requestBy(t, http.DefaultClient, method, url)
}

// requestBy asks until there is an answer: each configuration has an admin endpoint of its
// own, the one before it may take a connection as it ends, and the certificate for remote
// administration is made in the background.
func requestBy(t *testing.T, client *http.Client, method, url string) (status int, body string) {
	t.Helper()
	eventually(t, func() error {
		r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := client.Do(r)
		if err != nil {
			return err
		}
		defer func() { _ = answer.Body.Close() }()
		text, err := io.ReadAll(answer.Body)
		status, body = answer.StatusCode, string(text)
		return err
	})
	return status, body
}

func TestTheAdminEndpointCopesWithNoLockServer(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	config := "{\nadmin " + addr + "\n}"
	run(t, config)
	url := "http://" + addr + "/lock/handoff"
	wantNone := func() {
		t.Helper()
		if status, body := request(t, http.MethodPost, url); status != http.StatusServiceUnavailable || !strings.Contains(body, "no lock server runs in this process") {
			t.Errorf("without a lock server: %d %s", status, body)
		}
	}
	wantNone()
	mustLoad(t, strings.Replace(plain(clustertest.FreeAddr(t), ""), "admin off", "admin "+addr, 1))
	if status, body := request(t, http.MethodPost, url); status != http.StatusConflict || !strings.Contains(body, "this one has no peers") {
		t.Errorf("a lone lock server hands off: %d %s", status, body)
	}
	if status, body := request(t, http.MethodGet, url); status != http.StatusMethodNotAllowed || !strings.Contains(body, "the method is GET; use POST") {
		t.Errorf("GET is answered by %d %s", status, body)
	}
	mustLoad(t, config)
	wantNone()
}

// A host that is referred to is not one that runs.
func TestAHostThatWasNotStartedHandsNothingOff(t *testing.T) {
	acquireHost()
	defer releaseHost()
	if _, err := runningNode(); !errors.Is(err, errNoNode) {
		t.Errorf("the node of a host that was not started: %v", err)
	}
}

// A start can wait for the storage, and an end for clients.
func TestWhoLooksDoesNotWaitForAStartOrAnEnd(t *testing.T) {
	run(t, plain(clustertest.FreeAddr(t), ""))
	h := currentHost()
	h.mu.Lock() // as it is over both
	defer h.mu.Unlock()
	found := make(chan error, 1)
	go func() {
		_, err := runningNode()
		found <- err
	}()
	select {
	case err := <-found:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(patience):
		t.Error("nobody can look while the host is busy")
	}
}
