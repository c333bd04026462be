package cli

import (
	"crypto/x509"
	"errors"
	"net"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/internal/settings"
)

// connectionHint suggests a flag if err points to a wrong or missing setting of the connection.
func (s *System) connectionHint(flags *pflag.FlagSet, err error) string {
	switch {
	case errors.Is(err, settings.ErrMayExpectTLS):
		return "; for TLS, pass --tls, or the --envfile of your team"
	case Wraps[x509.HostnameError](err):
		return "; set --server-name to a name in the certificate"
	case Wraps[x509.UnknownAuthorityError](err):
		source := settings.Source{Getenv: s.Getenv, Flags: make(map[string]string)}
		flags.Visit(func(flag *pflag.Flag) { source.Flags[flag.Name] = flag.Value.String() })
		return "; " + source.UnknownAuthorityHint()
	case ExitCode(err) == ExitUnavailable && Wraps[*net.OpError](err) && s.usesDefaultAddress(flags):
		if s.Getenv("LOCK_ADDR") != "" {
			return "; LOCK_ADDR names only the lock port, so run this command on a node's machine, or pass an --envfile that has LOCK_STATUS_URL"
		}
		return "; no address was given, so pass --envfile if you meant your team's cluster"
	}
	return ""
}

// usesDefaultAddress reports whether a command connects to a server that no flag or variable has named.
func (s *System) usesDefaultAddress(flags *pflag.FlagSet) bool {
	switch {
	case flags.Changed("addr"), flags.Changed("address"), flags.Changed("config"):
		return false
	case flags.Lookup("addr") != nil:
		return s.Getenv("LOCK_ADDR") == ""
	case flags.Lookup("address") != nil:
		return s.Getenv("LOCK_STATUS_URL") == "" && s.Getenv("CADDY_ADMIN") == ""
	}
	return false
}
