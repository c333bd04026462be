package commands

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// addTLSFlags declares the TLS flags, which package settings reads by name.
func addTLSFlags(flags *pflag.FlagSet) {
	flags.Bool("tls", false, "use TLS (or LOCK_TLS); the next four flags imply it")
	flags.String("ca", "", "`file` with the CA certificates to trust instead of the system's (or LOCK_TLS_CA)")
	flags.String("cert", "", "`file` with the client certificate (or LOCK_TLS_CERT)")
	flags.String("key", "", "`file` with its private key (or LOCK_TLS_KEY)")
	flags.String("server-name", "", "`name` in the server's certificate, if not the host dialled (or LOCK_TLS_SERVER_NAME)")
}

// explainTLS adds a hint to errors that suggest that only one side uses TLS.
func explainTLS(err error, config *tls.Config) error {
	disconnected := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case cli.Wraps[tls.RecordHeaderError](err):
		return fmt.Errorf("%w; the server does not speak TLS: use --tls=false", err)
	case disconnected && config == nil:
		return fmt.Errorf("%w; the server may expect TLS: use --tls", err)
	case disconnected:
		return fmt.Errorf("%w; the server may not speak TLS", err)
	}
	return err
}
