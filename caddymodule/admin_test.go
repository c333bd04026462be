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
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// fakeNode records a request for a handoff or a recovery, and returns err.
type fakeNode struct {
	err error
	got replication.HandoffRequest

	recoveries []replication.RecoveryRequest
	recovery   replication.Recovery
}

func (f *fakeNode) Options() replication.Options { return replication.DefaultOptions() }

func (f *fakeNode) Handoff(_ context.Context, h replication.HandoffRequest) (string, error) {
	f.got = h
	if f.err != nil {
		return "", f.err
	}
	return "lock-b:7301", nil
}

func (*fakeNode) Drain(context.Context, replication.HandoffRequest) (string, error) {
	return "", errors.ErrUnsupported
}

func (f *fakeNode) Recover(r replication.RecoveryRequest) (replication.Recovery, error) {
	f.recoveries = append(f.recoveries, r)
	return f.recovery, f.err
}

// postHandoff sends a handoff request to an Admin for node, and returns the response.
func postHandoff(t *testing.T, node *fakeNode, query, body string) (status int, answer map[string]string) {
	t.Helper()
	a := newAdmin()
	a.node = func() (adminNode, error) { return node, nil }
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

func TestHandoffParametersFromQueryOrBody(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		query, body string
		want        replication.HandoffRequest
	}{
		{"", "", replication.HandoffRequest{}},
		{"", "{}", replication.HandoffRequest{}},
		{"?to=lock-b:7301&for=30m", "", replication.HandoffRequest{To: "lock-b:7301", Keep: 30 * time.Minute}},
		{"", `{"to": "lock-b:7301", "for": "1d"}`, replication.HandoffRequest{To: "lock-b:7301", Keep: 24 * time.Hour}},
		{"?for=30m", `{"to": "[::1]:7301"}`, replication.HandoffRequest{To: "[::1]:7301", Keep: 30 * time.Minute}},
		{"?for=30m", `{"for": "1h"}`, replication.HandoffRequest{Keep: time.Hour}},
		{"?for=0", "", replication.HandoffRequest{}},
	} {
		node := new(fakeNode)
		status, answer := postHandoff(t, node, c.query, c.body)
		c.want.By.Addr = "192.0.2.1:1234" // httptest's default
		if status != http.StatusOK || answer["active"] != "lock-b:7301" || node.got != c.want {
			t.Errorf("%s %s: status %d, answer %v, the node got %+v, want %+v", c.query, c.body, status, answer, node.got, c.want)
		}
	}
}

func TestInvalidHandoffRequestIsRejected(t *testing.T) {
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
		status, answer := postHandoff(t, node, c.query, c.body)
		if status != http.StatusBadRequest || !strings.Contains(answer["error"], c.want) {
			t.Errorf("%s %s: status %d, %q, want %q", c.query, c.body, status, answer["error"], c.want)
		}
	}
}

func TestFailedHandoffReportsCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err    error
		status int
	}{
		{replication.ErrNotActive, http.StatusConflict},
		{fmt.Errorf("asking: %w", replication.ErrNoSuccessor), http.StatusConflict},
		{context.DeadlineExceeded, http.StatusInternalServerError},
	} {
		status, answer := postHandoff(t, &fakeNode{err: c.err}, "", "")
		if status != c.status || !strings.Contains(answer["error"], c.err.Error()) {
			t.Errorf("%v: status %d, %q, want %d", c.err, status, answer["error"], c.status)
		}
	}
}

// request sends a request with the default client.
func request(t *testing.T, method, url string) (status int, body string) {
	t.Helper()
	return requestWith(t, http.DefaultClient, method, url)
}

// requestWith retries until it gets a response. The previous configuration's admin endpoint may
// accept a connection while it closes, and Caddy issues the certificate for remote administration
// in the background.
func requestWith(t *testing.T, client *http.Client, method, url string) (status int, body string) {
	t.Helper()
	poll.UntilNil(t, func() error {
		r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
		must(t, err)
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

func TestAdminEndpointWithoutLockServer(t *testing.T) {
	addr := ports.Free(t)
	config := "{\nadmin " + addr + "\n}"
	run(t, config)
	url := "http://" + addr + "/lock/handoff"
	wantNone := func() {
		t.Helper()
		if status, body := request(t, http.MethodPost, url); status != http.StatusServiceUnavailable || !strings.Contains(body, "no lock server runs in this process") {
			t.Errorf("without a lock server: got %d %s, want 503", status, body)
		}
	}
	wantNone()
	mustLoad(t, withAdmin(ports.Free(t), addr, ""))
	if status, body := request(t, http.MethodPost, url); status != http.StatusConflict || !strings.Contains(body, "this one has no peers") {
		t.Errorf("handoff without peers: got %d %s, want 409", status, body)
	}
	if status, body := request(t, http.MethodGet, url); status != http.StatusMethodNotAllowed || !strings.Contains(body, "the method is GET; use POST") {
		t.Errorf("GET: got %d %s, want 405", status, body)
	}
	mustLoad(t, config)
	wantNone()
}

func TestUnstartedHostHasNoRunningNode(t *testing.T) {
	acquireHost()
	defer releaseHost()
	if _, err := runningNode(); !errors.Is(err, errNoNode) {
		t.Errorf("got %v, want errNoNode", err)
	}
}

// The host's mutex stays locked while a start waits for storage or a shutdown waits for clients.
func TestRunningNodeDoesNotWaitForHost(t *testing.T) {
	run(t, plainConfig(ports.Free(t), ""))
	h := currentHost()
	h.mu.Lock()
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
	case <-time.After(testTimeout):
		t.Error("runningNode blocks while the host's mutex is held")
	}
}
