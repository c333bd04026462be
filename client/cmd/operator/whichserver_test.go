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

	"github.com/caddylock/caddylock/client/cmd/cli"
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
		a := &adminClient{address: c.flag, timeout: defaultAdminTimeout, sys: sys}
		wantRole(t, a, "active")
		wantRole(t, a, "active")
		_ = stderr.Close()

		printed, err := os.ReadFile(stderr.Name())
		if err != nil || strings.Count(string(printed), admin) != c.notices {
			t.Errorf("%+v: got %q (%v)", c, printed, err)
		}
	}
}
