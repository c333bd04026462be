//go:build unix

package processtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/ports"
)

// faultyEndpoint starts an admin endpoint that answers questions, and passes each change to fault.
func faultyEndpoint(t *testing.T, fault http.HandlerFunc) (addr string) {
	t.Helper()
	const lock = `{"role":"active","key":"k","token":"7","holder":{"identity":"ana"},"holders":%d,"queue":[{"id":"5c1f09a7be42","identity":"bo"}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodGet:
			fault(w, r)
		case r.URL.Path == "/lock/status":
			_, _ = fmt.Fprint(w, `{"role":"active","node":"a:7301"}`)
		case r.URL.Path == "/lock/keys":
			_, _ = fmt.Fprintf(w, `{"keys":[`+lock+`]}`, 1)
		case r.URL.Query().Get("key") == "doc":
			_, _ = fmt.Fprintf(w, lock, 2)
		default:
			_, _ = fmt.Fprintf(w, lock, 1)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestProcessChangeWithoutAnAnswerIsNotCalledFailed(t *testing.T) {
	s := newShell(t)
	for name, fault := range map[string]http.HandlerFunc{
		"cut": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"cut within the answer": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			_, _ = fmt.Fprint(w, "{")
		},
		"a proxy gives up": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) },
	} {
		addr := faultyEndpoint(t, fault)
		for args, want := range map[string]string{
			"force-release k --yes":            "may have been released; to try again without ending the next holder's lock, pass only the key and --token 7",
			"force-release --holder ana --yes": `the lock on "k" may have been released`,
			"force-release doc --all --yes":    "a token above 7",
			"remove-waiter k bo --yes":         "may have been removed; to try again without removing another, pass its ID 5c1f09a7be42",
			"handoff":                          "may have handed off",
			"drain":                            "been drained",
			"recover --yes":                    "may have been recovered",
		} {
			_, stderr, code := s.lock(append(strings.Fields(args), "--address", addr)...)
			if code != cli.ExitOther || !strings.Contains(stderr, "no answer") || !strings.Contains(stderr, want) {
				t.Errorf("%s, %s: got code %d and %q, want %d and %q", args, name, code, stderr, cli.ExitOther, want)
			}
		}
	}
}

func TestProcessChangeThatReachedNoAPIIsCalledFailed(t *testing.T) {
	s := newShell(t)
	for addr, want := range map[string]string{ports.Free(t): "cannot reach", fixedServer(t, "E malformed line\n"): "may be a lock port"} {
		_, stderr := s.want(cli.ExitUnavailable, "force-release", "k", "--token", "7", "--address", addr)
		if !strings.Contains(stderr, want) || strings.Contains(stderr, "may have") {
			t.Errorf("got %q, want %q and no doubt", stderr, want)
		}
	}
}

func TestProcessChangeThatIsInterruptedSaysThatItMayHappen(t *testing.T) {
	s := newShell(t)
	arrived := make(chan struct{})
	addr := faultyEndpoint(t, func(_ http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-r.Context().Done()
	})
	var stderr strings.Builder
	cmd := s.caddylock("force-release", "k", "--yes", "--address", addr)
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-arrived
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.wantExit(cmd, cli.ExitSignal+int(syscall.SIGTERM))
	wantParts(t, stderr.String(), "has not answered yet", "may have been released")
}
