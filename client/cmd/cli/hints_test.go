package cli

import (
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// hintFor returns the hint of a command with the named flags. The input has its arguments and variables.
func hintFor(t *testing.T, failure error, names, input string) string {
	t.Helper()
	var flags pflag.FlagSet
	for name := range strings.FieldsSeq(names) {
		flags.String(name, "", "")
	}
	if err := flags.Parse(strings.Fields(input)); err != nil {
		t.Fatal(err)
	}
	return (&System{Environ: flags.Args()}).connectionHint(&flags, failure)
}

func TestUnreachableServerSuggestsEnvfileOnlyWithoutAnAddress(t *testing.T) {
	t.Parallel()
	refused := WithCode(ExitUnavailable, &net.OpError{Op: "dial"})
	for _, c := range []struct {
		failure      error
		flags, input string
		want         bool
	}{
		{refused, "addr", "", true},
		{refused, "addr", "LOCK_STATUS_URL=a", true},
		{refused, "addr", "LOCK_ADDR=a", false},
		{refused, "addr", "--addr=a", false},
		{refused, "address", "LOCK_ADDR=a", true},
		{refused, "address", "LOCK_STATUS_URL=a", false},
		{refused, "address", "CADDY_ADMIN=a", false},
		{refused, "address", "--address=a", false},
		{refused, "address config", "--config=a", false},
		{refused, "", "", false},
		{WithCode(ExitNotHeld, refused), "addr", "", false},
		{WithCode(ExitUnavailable, errors.New("not ready")), "addr", "", false},
	} {
		if hint := hintFor(t, c.failure, c.flags, c.input); strings.Contains(hint, "--envfile") != c.want {
			t.Errorf("%q with the flags %q: got the hint %q", c.input, c.flags, hint)
		}
	}
}

func TestUnknownAuthorityNamesTheTrustedCA(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{
		"":                                    "the system's CAs",
		"LOCK_TLS_CA=gone LOCK_TLS_CA_DATA=a": "the CA in LOCK_TLS_CA_DATA,",
		"LOCK_TLS_CA=. LOCK_TLS_CA_DATA=a":    "the CA in .,",
		"--ca=mine LOCK_TLS_CA_DATA=a":        "the CA in mine,",
	} {
		if hint := hintFor(t, x509.UnknownAuthorityError{}, "ca", input); !strings.Contains(hint, want) {
			t.Errorf("%q: got the hint %q, want %q", input, hint, want)
		}
	}
}

func TestOperatorCommandExplainsThatLockAddrIsNotItsAddress(t *testing.T) {
	t.Parallel()
	hint := hintFor(t, WithCode(ExitUnavailable, &net.OpError{Op: "dial"}), "address", "LOCK_ADDR=a")
	if !strings.Contains(hint, "LOCK_ADDR names only the lock port") {
		t.Errorf("got the hint %q", hint)
	}
}
