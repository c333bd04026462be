package operator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/ports"
)

func newPage(t *testing.T, status int, body string) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return server
}

func clientOf(pages ...string) *adminClient {
	return &adminClient{timeout: defaultAdminTimeout, sys: &cli.System{Environ: []string{"LOCK_STATUS_URL=" + strings.Join(pages, ",")}}}
}

func wantRole(t *testing.T, a *adminClient, role string) {
	t.Helper()
	var node adminapi.Source
	if err := a.get(t.Context(), "/lock/status", nil, &node); err != nil || node.Role != role {
		t.Fatalf("got the role %q (%v), want %s", node.Role, err, role)
	}
}

func TestCommandsPreferActivePageAndMoveOnWhenItFails(t *testing.T) {
	t.Parallel()
	active := newPage(t, http.StatusOK, `{"role":"active"}`)
	a := clientOf("http://"+ports.Free(t), "http://"+hangingServer(t, ""), newPage(t, http.StatusUnauthorized, "").URL,
		newPage(t, http.StatusOK, `{"role":"standby"}`).URL, active.URL)
	wantRole(t, a, "active")

	active.Close()
	if err := a.get(t.Context(), "/lock/status", nil, new(any)); cli.ExitCode(err) != cli.ExitUnavailable {
		t.Fatalf("got %v from a stopped node, want it unavailable", err)
	}
	wantRole(t, a, "standby")
}

func TestFailuresOfPagesNameTheirCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		page, want string
		code       int
	}{
		{"http://" + ports.Free(t), "no node in LOCK_STATUS_URL answers", cli.ExitUnavailable},
		{newPage(t, http.StatusUnauthorized, "").URL, "LOCK_STATUS_PASSWORD_FILE", cli.ExitRefused},
		{newPage(t, http.StatusFound, "").URL, "status 302", cli.ExitUnavailable},
		{newPage(t, http.StatusOK, "null\n").URL + "/config/", "not as a status page", cli.ExitUnavailable},
		{newPage(t, http.StatusNotFound, `{"error":"`+noSuchPath+`"}`).URL, "the option handoff", cli.ExitOther},
		{"localhost:7311", "write the URL", cli.ExitUsage},
		{"https://admin:concealed@localhost", "a login in a URL", cli.ExitUsage},
	} {
		err := clientOf("http://"+ports.Free(t), c.page).get(t.Context(), "/lock/status", nil, new(any))
		if cli.ExitCode(err) != c.code || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "concealed") {
			t.Errorf("%s: got code %d, %v; want %d, %q", c.page, cli.ExitCode(err), err, c.code, c.want)
		}
	}
}

func TestAddressSelectsOnePageOrAnAdminEndpoint(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"": "[https://a:7311 https://b:7311]", "b": "[https://b:7311]", "b:7311": "[https://b:7311]", "b:7301": "[https://b:7311]",
		"https://c/locks/": "[https://c/locks]", "b:2019": "[]", "unix//run/admin.sock": "[]",
	} {
		a := clientOf("https://a:7311", "https://b:7311/")
		a.address = address
		if pages, err := a.selectPages(); err != nil || fmt.Sprint(pages) != want {
			t.Errorf("--address %q: got %v (%v), want %s", address, pages, err, want)
		}
	}
}

func TestPasswordLeavesTheMachineOnlyEncrypted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "password")
	if err := os.WriteFile(file, []byte("night\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := clientOf("http://lock-a.example.com")
	a.sys.Environ = append(a.sys.Environ, "LOCK_STATUS_USER=admin", "LOCK_STATUS_PASSWORD_FILE="+file)
	wantParts(t, fmt.Sprint(a.resolve()), "unencrypted")
}

func TestAccessTokenLeavesTheLoopbackUnencryptedOnlyIfTLSIsOff(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("0.0.0.0 does not lead to this machine")
	}
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			w.WriteHeader(map[string]int{"/status": http.StatusUnauthorized, "/keys": http.StatusForbidden}[r.URL.Path])
		}
		_, _ = fmt.Fprint(w, `{"role":"active"}`)
	}))
	t.Cleanup(page.Close)
	elsewhere := strings.Replace(page.URL, "127.0.0.1", "0.0.0.0", 1) // No loopback address, but it leads here.
	team := func(url string, environ ...string) *adminClient {
		a := clientOf(url)
		a.sys.Environ = slices.Concat(a.sys.Environ, environ, []string{"LOCK_ACCESS_TOKEN=0123456789abcdefghijklmnop"})
		return a
	}

	wantRole(t, team(page.URL), "active")
	for _, route := range []string{"/lock/status", "/lock/keys"} {
		err := team(elsewhere).get(t.Context(), route, nil, new(adminapi.Source))
		wantParts(t, fmt.Sprint(err), "unencrypted", "https", "LOCK_TLS=false")
	}
	wantRole(t, team(elsewhere, "LOCK_TLS=false"), "active")
}

func TestDrainDoesNotRetryWithoutLoginOrRight(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden} {
		d := drain{handoff: handoff{admin: clientOf(newPage(t, status, `{"error":"no"}`).URL)}, wait: time.Hour}
		if err := d.run(ctx, nil); cli.ExitCode(err) != cli.ExitRefused {
			t.Errorf("status %d: got %v, want the refusal", status, err)
		}
	}
}

func TestRefusalOfAPageKeepsTheLinesOfItsBlock(t *testing.T) {
	t.Parallel()
	page := newPage(t, http.StatusForbidden, `{"error":"add this block:\noperator a {\n\tuser a\n}"}`)
	err := clientOf(page.URL).get(t.Context(), "/lock/keys", nil, new(adminapi.Source))
	adviser, ok := errors.AsType[cli.Adviser](err)
	if !ok || !strings.HasSuffix(err.Error(), "add this block:") || adviser.Advice() != "operator a {\n\tuser a\n}" {
		t.Errorf("got %#v, want the message, and the block as its advice", err)
	}
}

func TestExpiredCertificateOfAPageNamesTheRemedy(t *testing.T) {
	t.Parallel()
	expired := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}
	wantParts(t, new(statusPages).failure("https://a:7311", expired).Error(), "renew-certs")
}
