package commands

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestBenchErrorsMapToExitCodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		code int
	}{
		{&load.MovedError{}, cli.ExitUnavailable},
		{&load.RefusedError{}, cli.ExitRefused},
		{io.EOF, cli.ExitUnavailable},
		{&net.OpError{Op: "dial", Err: errors.New("refused")}, cli.ExitUnavailable},
		{&tls.CertificateVerificationError{Err: errors.New("unknown authority")}, cli.ExitUnavailable},
		{tls.AlertError(42), cli.ExitUnavailable},
		{errors.New("a reply to nothing"), cli.ExitOther},
	} {
		if got := cli.ExitCode(benchError(load.Workload{Connections: 1, InFlight: 1}, c.err)); got != c.code {
			t.Errorf("%v: got exit code %d, want %d", c.err, got, c.code)
		}
	}
}
