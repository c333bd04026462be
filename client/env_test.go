package client_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/testca"
)

// fromEnv calls NewFromEnv with only the given variables. It returns the first dialled address and
// the server's end of that in-memory connection.
func fromEnv(t *testing.T, environ string, opts ...client.Option) (*client.Client, string, net.Conn, error) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "LOCK_") {
			t.Setenv(name, "")
		}
	}
	for entry := range strings.FieldsSeq(environ) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	near, far := net.Pipe()
	dialled := make(chan string)
	c, err := client.NewFromEnv(append(opts, client.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
		select {
		case dialled <- addr:
			return near, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}))...)
	if err != nil {
		return nil, "", nil, err
	}
	t.Cleanup(func() { _ = c.Close(t.Context()) })
	return c, <-dialled, far, nil
}

func TestNewFromEnvUsesEveryVariable(t *testing.T) {
	t.Chdir(t.TempDir())
	ca, token := testca.New(), strings.Repeat("t", 30)
	if err := errors.Join(testca.WriteRoots("ca", ca), ca.IssueFiles("192.0.2.2", "cert", "key"), os.Chmod("key", 0o644), os.Chmod(".", 0o700)); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	_, addr, conn, err := fromEnv(t, "LOCK_ADDR=a.invalid,b.invalid LOCK_NAME='nightly' LOCK_TLS_CA=ca LOCK_TLS_CERT=cert "+
		"LOCK_TLS_KEY=key LOCK_TLS_SERVER_NAME=192.0.2.1 LOCK_ACCESS_TOKEN="+token,
		client.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	if err != nil {
		t.Fatal(err)
	}
	hello, err := bufio.NewReader(tls.Server(conn, &tls.Config{
		Certificates: []tls.Certificate{ca.Issue("192.0.2.1")}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: testca.Pool(ca),
	})).ReadString('\n')
	if addr[1:] != ".invalid:7301" || !strings.HasPrefix(hello, "H nightly.") || !strings.Contains(hello, token) {
		t.Errorf("%s received %q (%v)", addr, hello, err)
	}
	if runtime.GOOS != "windows" && !strings.Contains(log.String(), "key has mode 0644") {
		t.Errorf("no warning about the key in %q", &log)
	}
}

func TestNewFromEnvHasDefaultsAndYieldsToOptions(t *testing.T) {
	for _, environ := range []string{"", "LOCK_NAME=?", "LOCK_NAME=variable LOCK_TLS=off LOCK_TLS_CA=missing"} {
		c, addr, _, err := fromEnv(t, environ, client.WithName("option"))
		if err != nil {
			t.Fatal(err)
		}
		if addr != "127.0.0.1:7301" || !strings.HasPrefix(c.Name(), "option") {
			t.Errorf("%q: %s dialled %s", environ, c.Name(), addr)
		}
	}
}

func TestNewFromEnvNamesTheFault(t *testing.T) {
	for environ, want := range map[string]string{
		"LOCK_ADDR=a:b":                                      "LOCK_ADDR: address",
		"LOCK_ADDR=unix/s LOCK_TLS=1":                        "needs LOCK_TLS_SERVER_NAME",
		"LOCK_TLS=maybe":                                     "LOCK_TLS is \"maybe\"",
		"LOCK_TLS_CERT=c":                                    "LOCK_TLS_KEY is missing",
		"LOCK_TLS_CA=missing":                                "reading the CA certificates",
		"LOCK_ACCESS_TOKEN=hunter2":                          "LOCK_ACCESS_TOKEN has no access token",
		"LOCK_ACCESS_TOKEN_FILE=missing":                     "reading the access token: open missing",
		"LOCK_ACCESS_TOKEN=hunter2 LOCK_ACCESS_TOKEN_FILE=f": "are both set",
	} {
		if _, _, _, err := fromEnv(t, environ); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", environ, err, want)
		}
	}
}
