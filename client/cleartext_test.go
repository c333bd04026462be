package client

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/internal/settings"
)

func TestCleartextAccessTokenIsLogged(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	const secret = "0123456789abcdef"
	token := settings.Fixed(secret)
	for _, c := range []struct {
		name   string
		o      options
		addr   string
		logged bool
	}{
		{"to another machine", options{accessToken: token}, "lock1:7301", true},
		{"to this machine", options{accessToken: token}, "127.0.0.1:7301", false},
		{"to a socket", options{accessToken: token}, "unix//run/lock.sock", false},
		{"with TLS", options{accessToken: token, tls: settings.Fixed(new(tls.Config))}, "lock1:7301", false},
		{"with a custom dialer", options{accessToken: token, customDialer: true}, "lock1:7301", false},
		{"no token", options{}, "lock1:7301", false},
	} {
		for _, addrs := range [][]string{{c.addr}, {"localhost:7301", c.addr}} {
			log.Reset()
			c.o.log = logger
			c.o.warnOfCleartextToken(addrs)
			if got := log.String(); strings.Contains(got, "addr="+c.addr) != c.logged || strings.Contains(got, secret) {
				t.Errorf("%s: got log %q, want a warning: %t, and never the token", c.name, got, c.logged)
			}
		}
	}
}
