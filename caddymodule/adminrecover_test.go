package caddymodule

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
)

// askRecovery sends a request to an Admin for node, and returns the response or its error.
func askRecovery(t *testing.T, node *fakeNode, method, query, body string) (status int, answer string) {
	t.Helper()
	a := newAdmin()
	a.node = func() (adminNode, error) { return node, nil }
	w := httptest.NewRecorder()
	err := a.recoverQuorum(w, httptest.NewRequestWithContext(t.Context(), method, "/lock/recover"+query, strings.NewReader(body)))
	if failure, ok := errors.AsType[caddy.APIError](err); ok {
		return failure.HTTPStatus, failure.Error()
	}
	must(t, err)
	return w.Code, strings.TrimSpace(w.Body.String())
}

func TestRecoveryReachesTheNode(t *testing.T) {
	t.Parallel()
	result := replication.Recovery{Gone: []string{"b:1", "c:1"}, Held: 3, Waiting: 2, LastContact: time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)}
	for query, dryRun := range map[string]bool{"": false, "?dry_run=false": false, "?dry_run=true": true} {
		node := &fakeNode{recovery: result}
		want := fmt.Sprintf(`{"dry_run":%t,"gone":["b:1","c:1"],"held":3,"waiting":2,"last_contact":"2027-01-02T03:04:05Z"}`, dryRun)
		if status, answer := askRecovery(t, node, http.MethodPost, query, ""); status != http.StatusOK || answer != want {
			t.Errorf("%q: got %d %s, want %s", query, status, answer, want)
		}
		if got := node.recoveries; len(got) != 1 || got[0].DryRun != dryRun || got[0].By.Addr == "" {
			t.Errorf("%q: the node got %+v", query, got)
		}
	}
}

func TestMistypedDryRunRecoversNothing(t *testing.T) {
	t.Parallel()
	node := new(fakeNode)
	for query, body := range map[string]string{
		"?dry_run": "", "?dry_run=": "", "?dry_run=1": "", "?dry-run=true": "", "?dry_run=true&dry_run=false": "", "?%zz": "",
		"": `{"dry_run": true}`,
	} {
		if status, answer := askRecovery(t, node, http.MethodPost, query, body); status != http.StatusBadRequest || !strings.Contains(answer, "dry_run=true") {
			t.Errorf("%q %s: got %d %s, want 400", query, body, status, answer)
		}
	}
	if status, _ := askRecovery(t, node, http.MethodGet, "", ""); status != http.StatusMethodNotAllowed {
		t.Errorf("GET: got %d, want 405", status)
	}
	if len(node.recoveries) > 0 {
		t.Errorf("the node got %+v", node.recoveries)
	}
}

func TestFailedRecoveryReportsCause(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]int{
		fmt.Errorf("%w: it has a majority", replication.ErrCannotRecover): http.StatusConflict,
		errors.New("the disk is full"):                                    http.StatusInternalServerError,
	} {
		if status, answer := askRecovery(t, &fakeNode{err: err}, http.MethodPost, "", ""); status != want || !strings.Contains(answer, err.Error()) {
			t.Errorf("%v: got %d %s, want %d", err, status, answer, want)
		}
	}
}
