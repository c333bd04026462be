//go:build unix

package processtest

import (
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestProcessRecoverIsDryRunWithoutYes(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusOK, `{"dry_run": true, "gone": ["b:1", "c:1"], "held": 3, "waiting": 1, "last_contact": "2027-01-15T12:00:00Z"}`)
	out, stderr := s.want(cli.ExitRefused, "recover", "--address", admin)
	wantParts(t, out, "would become the only voter", "given up: b:1, c:1\n", "kept: 3 holders, 1 waiter\n", "was at 2027-01-1", "until their leases end", "two holders")
	wantParts(t, stderr, "nothing was changed", "--yes")
	if got := <-asked; got != "POST /lock/recover?dry_run=true" || len(asked) > 0 {
		t.Errorf("got %s and %d more requests, want only a dry run", got, len(asked))
	}
}

func TestProcessRecoverWithYes(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusOK, `{"gone": ["b:1", "c:1"]}`)
	out, _ := s.want(0, "recover", "--yes", "--address", admin)
	wantParts(t, out, "is now the only voter", "was before its last start", "two holders")
	if got := <-asked; got != "POST /lock/recover?dry_run=false" {
		t.Errorf("got %s, want a recovery", got)
	}
}

func TestProcessRecoverFromADoubtSaysWhichNodeToStartFirst(t *testing.T) {
	admin, _ := adminEndpoint(t, http.StatusOK, `{"gone": [], "doubt": {"cause": "a peer is absent"}}`)
	out, _ := newShell(t).want(0, "recover", "--yes", "--address", admin)
	wantParts(t, out, "has accepted the loss", "start this node first")
}

func TestProcessRecoverExplainsErrors(t *testing.T) {
	s := newShell(t)
	for _, c := range []struct {
		status, code int
		answer, want string
	}{
		{http.StatusConflict, cli.ExitRefused, `{"error":"cannot recover the quorum: it has a majority"}`, "it has a majority"},
		{http.StatusNotFound, cli.ExitOther, `{"error":"there is nothing at this path"}`, "an earlier release"},
		{http.StatusOK, cli.ExitOther, `{}`, "does not describe the requested recovery"},
	} {
		admin, _ := adminEndpoint(t, c.status, c.answer)
		_, stderr := s.want(c.code, "recover", "--yes", "--address", admin)
		wantParts(t, stderr, c.want)
	}
	s.want(cli.ExitUsage, "recover", "lock-a")
}
