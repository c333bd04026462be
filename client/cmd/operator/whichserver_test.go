package operator

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// serveStatusAt returns the URL of a server that has only the status, at this path.
func serveStatusAt(t *testing.T, path string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			http.Error(w, `{"error":"`+noSuchPath+`"}`, http.StatusNotFound)
			return
		}
		_, _ = fmt.Fprint(w, `{"role":"active","peers":[{"address":"lock-a:7301"}]}`)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestPlainAddressMayBeAnAdminEndpointOrAPage(t *testing.T) {
	t.Parallel()
	admin, page := serveStatusAt(t, "/lock/status"), serveStatusAt(t, "/status")
	for _, address := range []string{admin, page, page + "/", strings.TrimPrefix(page, "http://"), serveStatusAt(t, "/locks/status") + "/locks"} {
		a := clientOf()
		a.address = address
		wantRole(t, a, "active")
	}

	a := clientOf()
	a.address = admin
	a.sys.Environ = []string{userVariable + "=admin"} // The login for pages is no concern of an admin endpoint.
	if err := a.get(t.Context(), "/lock/pools", nil, new(any)); !errors.Is(err, errUnknownPath) {
		t.Errorf("got %v from an earlier release, want %v", err, errUnknownPath)
	}
	wantRole(t, a, "active")
}

func TestCommandNamesItsServerOnceIfLockAddrHasAnother(t *testing.T) {
	admin := strings.TrimPrefix(serveStatusAt(t, "/lock/status"), "http://")
	t.Setenv("CADDY_ADMIN", admin)
	for _, c := range []struct {
		lockAddr, flag string
		notices        int
	}{
		{"", "", 0}, {"localhost", "", 0}, {"lock-z,lock-a", "", 0},
		{"lock-z", "", 1}, {"127.0.0.1:7401", "", 1}, {"lock-z", admin, 0},
	} {
		stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		sys := &cli.System{Environ: []string{"LOCK_ADDR=" + c.lockAddr}, Stderr: stderr}
		a := &adminClient{address: c.flag, timeout: defaultAdminTimeout, sys: sys, attended: true}
		wantRole(t, a, "active")
		wantRole(t, a, "active")
		_ = stderr.Close()

		printed, err := os.ReadFile(stderr.Name())
		if err != nil || strings.Count(string(printed), admin) != c.notices {
			t.Errorf("%+v: got %q (%v)", c, printed, err)
		}
	}
}

func TestSingleNodeMayHaveAnyLocalPort(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{"127.0.0.1:7401": true, "unix//run/lock.sock": true, "lock-z:7301": false} {
		if got := isAddressOf(new(adminapi.Status), addr); got != want {
			t.Errorf("%s: got %t, want %t", addr, got, want)
		}
	}
}

// Cron mails whatever a script prints to standard error.
func TestScriptsGetNoHints(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"role":"active"}`)
	}))
	t.Cleanup(server.Close)
	t.Setenv("CADDY_ADMIN", server.Listener.Addr().String())

	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = output.Close() })
	sys := cli.NewSystem("caddylock")
	sys.Environ = []string{"LOCK_ADDR=lock-z"}
	sys.Stdout, sys.Stderr = output, output
	for _, args := range [][]string{{"history", "--contended"}, {"history", "job", "--json"}} {
		cmd := &cobra.Command{Use: "caddylock"}
		sys.SetUp(cmd, newHistory(sys, nil))
		cmd.SetArgs(args)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	printed, err := os.ReadFile(output.Name())
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, string(printed), "no wait is recorded", "nothing is recorded")
	for _, hint := range []string{"LOCK_ADDR", "monitor KEY"} {
		if strings.Contains(string(printed), hint) {
			t.Errorf("got a hint about %s:\n%s", hint, printed)
		}
	}
}
