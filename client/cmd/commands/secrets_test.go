//go:build unix

package commands

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestWithoutSecretsRemovesSecrets(t *testing.T) {
	t.Parallel()
	got := withoutSecrets([]string{"PATH=/bin", "LOCK_ACCESS_TOKEN=a=b", "LOCK_SECRET=x", "OLD_LOCK_SECRET=x", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "CLOCK_SECRET=y"})
	want := []string{"PATH=/bin", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "CLOCK_SECRET=y", "LOCK_WITHHELD=LOCK_ACCESS_TOKEN"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got := withoutSecrets([]string{"LOCK_SECRET=x", "A=1"}); !slices.Equal(got, []string{"A=1"}) {
		t.Errorf("without an access token: %q", got)
	}
}

func TestWarnsOfUnencryptedAccessToken(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		addr    string
		config  *tls.Config
		args    []string
		environ string
		warned  bool
	}{
		{addr: "lock1:7301", warned: true},
		{addr: "192.0.2.1:7301", warned: true},
		{addr: "[2001:db8::1]:7301", warned: true},
		{addr: "127.0.0.1:7301"}, {addr: "localhost:7301"}, {addr: "[::1]:7301"}, {addr: "unix//run/lock.sock"},
		{addr: "lock1:7301", config: new(tls.Config)},
		{addr: "lock1:7301", args: []string{"--tls=false"}},
		{addr: "lock1:7301", environ: "LOCK_TLS=off"},
	} {
		sys, stderr := captureStderr(t, "LOCK_ACCESS_TOKEN="+testToken, c.environ)
		conn := &connection{sys: sys, flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		conn.tls.addFlags(conn.flags)
		if err := conn.flags.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		token, err := conn.accessTokenFor([]string{"127.0.0.1:1", c.addr}, c.config)
		if warned := strings.Contains(stderr(), "the access token is sent to "+c.addr+" unencrypted"); token != testToken || err != nil || warned != c.warned {
			t.Errorf("%+v: %q (%v), stderr %q", c, token, err, stderr())
		}
	}
}
