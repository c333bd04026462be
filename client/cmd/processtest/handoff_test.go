//go:build unix

package processtest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// adminEndpoint starts a fake admin endpoint with a fixed response.
func adminEndpoint(t *testing.T, status int, answer string) (addr string, asked <-chan string) {
	t.Helper()
	requests := make(chan string, 1000)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Method + " " + r.URL.String()
		w.WriteHeader(status)
		_, _ = fmt.Fprintln(w, answer)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), requests
}

func TestProcessHandoffPrintsNewActiveNode(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusOK, `{"active": "lock-b:7301"}`)
	config := s.Path("admin.json")
	if err := os.WriteFile(config, fmt.Appendf(nil, `{"admin": {"listen": %q}}`, admin), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, want string }{
		{"--address " + admin, "POST /lock/handoff"},
		{"--config " + config, "POST /lock/handoff"},
		{"--address " + admin + " --to lock-b:7301 --for 30m", "POST /lock/handoff?for=30m0s&to=lock-b%3A7301"},
		{"--address " + admin + " --to lock-b", "POST /lock/handoff?to=lock-b%3A7301"},
	} {
		out, stderr := s.want(0, append([]string{"handoff"}, strings.Fields(c.args)...)...)
		if out != "lock-b:7301 is active now\n" || stderr != "" {
			t.Errorf("handoff %s: got stdout %q and stderr %q", c.args, out, stderr)
		}
		if got := <-asked; got != c.want {
			t.Errorf("handoff %s asks %s, want %s", c.args, got, c.want)
		}
	}
}

func TestProcessHandoffExplainsErrors(t *testing.T) {
	s := newShell(t)
	for _, c := range []struct {
		status, code int
		answer, want string
	}{
		{http.StatusConflict, cli.ExitRefused, `{"error":"this node is not active"}`, "this node is not active"},
		{http.StatusBadRequest, cli.ExitUsage, `{"error":"to is 'x'; write host:port"}`, "to is 'x'; write host:port"},
		{http.StatusServiceUnavailable, cli.ExitUnavailable, `{"error":"no lock server runs in this process"}`, "no lock server runs in this process"},
		{http.StatusNotFound, cli.ExitUnavailable, "404 page not found", "does not include the lock plugin"},
		{http.StatusInternalServerError, cli.ExitOther, `{"error":"handing off: it broke"}`, "handing off: it broke"},
		{http.StatusForbidden, cli.ExitRefused, "", "status 403"},
		{http.StatusOK, cli.ExitOther, `{}`, "the active node is missing"},
		{http.StatusOK, cli.ExitOther, "hello", "reading the response"},
	} {
		admin, _ := adminEndpoint(t, c.status, c.answer)
		if _, stderr := s.want(c.code, "handoff", "--address", admin); !strings.Contains(stderr, c.want) {
			t.Errorf("status %d with %s: got %q, want %q", c.status, c.answer, stderr, c.want)
		}
	}
}

func TestProcessHandoffUsageErrors(t *testing.T) {
	s := newShell(t)
	for args, want := range map[string]string{
		"lock-b:7301":         "name the node with --to",
		"--to :7301":          "there is no host before the port",
		"--for 30":            "it needs a unit: write 30s for seconds",
		"--for -1m":           "it must not be negative",
		"--config /none.json": "finding the admin address",
	} {
		if _, stderr := s.want(cli.ExitUsage, append([]string{"handoff"}, strings.Fields(args)...)...); !strings.Contains(stderr, want) {
			t.Errorf("handoff %s: got %q, want %q", args, stderr, want)
		}
	}
}

func TestProcessHandoffReportsUnreachableAdmin(t *testing.T) {
	s := newShell(t)
	_, stderr := s.want(cli.ExitUnavailable, "handoff", "--address", s.addr)
	wantParts(t, stderr, "handoff: cannot reach Caddy's admin endpoint", "connection refused", "--address")
}

func TestProcessHandoffEndsWithASignal(t *testing.T) {
	s := newShell(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	cmd := s.caddylock("handoff", "--address", listener.Addr().String())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	conn, err := listener.Accept() // The command now waits for the response.
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = cmd.Process.Signal(syscall.SIGINT)
	s.wantExit(cmd, cli.ExitSignal+int(syscall.SIGINT))
}

func TestProcessHandoffHasHelp(t *testing.T) {
	s := newShell(t)
	out, _ := s.want(0, "handoff", "--help")
	wantParts(t, out, "caddylock handoff --to", "Exit codes", "Examples", "--address")
}
