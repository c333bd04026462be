package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/environ"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}

const secret = "an-access-token-for-tests"

func TestFlagsDecideWhichAcquiresSucceed(t *testing.T) {
	const trust, certificate = "LOCK_TLS_CA=ca.pem", " LOCK_TLS_CERT=client.pem LOCK_TLS_KEY=client.key"
	for _, c := range []struct {
		args, env string
		granted   bool
	}{
		{"", "", true},
		{"-listen unix/lock.sock", "", true},
		{"-max-lease 1s", "", false},
		{"-access-token " + secret, "", false},
		{"-access-token " + secret, "LOCK_ACCESS_TOKEN=" + secret, true},
		{"-tls .", trust, true},
		{"-tls . -client-auth", trust, false},
		{"-tls . -client-auth", trust + certificate, true},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("LOCK_ADDR", start(t, strings.Fields(c.args)))
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			locks, err := client.NewFromEnv(client.WithUnavailableAfter(0))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = locks.Close(context.Background()) }()
			if _, err := locks.TryAcquire(t.Context(), "k", client.WithLease(time.Minute)); (err == nil) != c.granted {
				t.Errorf("acquire with %q: %v, want granted = %t", c.env, err, c.granted)
			}
		})
	}
}

func TestBadFlagsAreNamed(t *testing.T) {
	for _, line := range []string{"-client-auth", "-access-token short", "extra"} {
		args := strings.Fields(line)
		if err := run(args, strings.NewReader(""), io.Discard); err == nil || !strings.Contains(err.Error(), args[0]) {
			t.Errorf("lockserver %s: %v, want an error about %s", line, err, args[0])
		}
	}
}

// start runs a server until the test ends.
func start(t *testing.T, args []string) (addr string) {
	stdin, input := io.Pipe()
	output, stdout := io.Pipe()
	go func() { stdout.CloseWithError(run(args, stdin, stdout)) }()
	t.Cleanup(func() {
		_ = input.Close()
		if _, err := io.ReadAll(output); err != nil {
			t.Error(err)
		}
	})
	if _, err := fmt.Fscanln(output, &addr); err != nil {
		t.Fatal(err)
	}
	return addr
}
