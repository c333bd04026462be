//go:build unix

package processtest

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestProcessDrainOfSingleNodeSucceeds(t *testing.T) {
	o := newOperator(t)
	out, _ := o.wantAdmin(0, "drain")
	wantParts(t, out, "has no peers")
}

func TestProcessDrainRetriesUntilTimeout(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusConflict, `{"error": "no other node can take over"}`)
	patient := s.caddylock("drain", "--address", admin, "--wait", "1h")
	if err := patient.Start(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		<-asked
	}
	_ = patient.Process.Signal(syscall.SIGINT)
	s.wantExit(patient, cli.ExitSignal+int(syscall.SIGINT))
	_, stderr := s.want(cli.ExitRefused, "drain", "--address", admin, "--wait", "1ms")
	wantParts(t, stderr, "no other node can take over")
	s.want(cli.ExitUsage, "drain", "lock-a")
}

// A node that has not joined can neither hand off nor be a standby.
func TestProcessDrainReportsNodeThatHasNotJoined(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusOK, `{"node": "lock-b:7301", "role": "starting"}`)
	_, stderr := s.want(cli.ExitRefused, "drain", "--address", admin, "--wait", "1ms")
	wantParts(t, stderr, "lock-b:7301 has not joined the cluster yet")
	for range len(asked) {
		if request := <-asked; !strings.HasPrefix(request, "GET ") {
			t.Errorf("got request %s, want only GETs", request)
		}
	}
}
