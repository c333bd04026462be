package commands

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// tlsSettings holds the TLS settings from flags and the environment.
type tlsSettings struct {
	tls                       bool
	ca, cert, key, serverName string
}

func (c *tlsSettings) addFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&c.tls, "tls", false, "use TLS (or LOCK_TLS); the next four flags imply it")
	flags.StringVar(&c.ca, "ca", "", "`file` with the CA certificates to trust instead of the system's (or LOCK_TLS_CA)")
	flags.StringVar(&c.cert, "cert", "", "`file` with the client certificate (or LOCK_TLS_CERT)")
	flags.StringVar(&c.key, "key", "", "`file` with its private key (or LOCK_TLS_KEY)")
	flags.StringVar(&c.serverName, "server-name", "", "`name` in the server's certificate, if not the host dialled (or LOCK_TLS_SERVER_NAME)")
}

// resolve returns the TLS configuration, or nil if TLS is off. Flags override the environment.
func (c *tlsSettings) resolve(flags *pflag.FlagSet, sys *cli.System) (*tls.Config, error) {
	if on, err := c.merge(flags, sys); err != nil || !on {
		return nil, err
	}
	return c.config(sys)
}

// explicitlyOff reports whether the user disabled TLS. It is valid only after resolve has returned
// nil.
func (c *tlsSettings) explicitlyOff(flags *pflag.FlagSet, sys *cli.System) bool {
	return flags.Changed("tls") || sys.Getenv("LOCK_TLS") != ""
}

// merge fills unset flags from the environment and reports whether TLS is on.
func (c *tlsSettings) merge(flags *pflag.FlagSet, sys *cli.System) (on bool, err error) {
	impliedBy, inherited := "", false
	for _, setting := range []struct {
		flag, variable string
		value          *string
	}{
		{"ca", "LOCK_TLS_CA", &c.ca},
		{"cert", "LOCK_TLS_CERT", &c.cert},
		{"key", "LOCK_TLS_KEY", &c.key},
		{"server-name", "LOCK_TLS_SERVER_NAME", &c.serverName},
	} {
		if flags.Changed(setting.flag) {
			impliedBy = setting.flag
		} else if value := input.Value(setting.variable, sys.Getenv(setting.variable)); value != "" {
			*setting.value, inherited = value, true
		}
	}
	switch {
	case flags.Changed("tls") && !c.tls && impliedBy != "":
		return false, cli.UsageErrorf("--tls=false and --%s contradict each other", impliedBy)
	case flags.Changed("tls"):
		return c.tls, nil
	case impliedBy != "":
		return true, nil
	}
	switch word := sys.Getenv("LOCK_TLS"); strings.ToLower(input.Value("LOCK_TLS", word)) {
	case "":
		return inherited, nil
	case "true", "t", "1", "yes", "on":
		return true, nil
	case "false", "f", "0", "no", "off":
		return false, nil
	default:
		return false, cli.UsageErrorf("LOCK_TLS is %q: expected true or false", word)
	}
}

func (c *tlsSettings) config(sys *cli.System) (*tls.Config, error) {
	config := &tls.Config{ServerName: c.serverName, MinVersion: tls.VersionTLS12}
	switch {
	case c.cert == "" && c.key != "":
		return nil, cli.UsageErrorf("--cert and --key must be used together: --cert is missing")
	case c.cert != "" && c.key == "":
		return nil, cli.UsageErrorf("--cert and --key must be used together: --key is missing")
	case c.cert != "":
		cert, err := c.loadPair(sys)
		if err != nil {
			return nil, cli.UsageErrorf("loading the client certificate %s with the key %s: %w", c.cert, c.key, err)
		}
		config.Certificates = []tls.Certificate{cert}
	}
	var err error
	if c.ca != "" {
		config.RootCAs, err = loadCA(c.ca)
	}
	return config, err
}

// loadPair reads the client certificate and its key.
func (c *tlsSettings) loadPair(sys *cli.System) (tls.Certificate, error) {
	cert, err := os.ReadFile(c.cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPrivate(sys, c.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func loadCA(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, cli.UsageErrorf("reading the CA certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, cli.UsageErrorf("%s has no certificate in PEM form", file)
	}
	return pool, nil
}

// requireHostNames fails if an address has no host name to verify a certificate against.
func requireHostNames(addrs []string) error {
	for _, addr := range addrs {
		if strings.HasPrefix(addr, "unix/") {
			return cli.UsageErrorf("TLS on %s needs --server-name", addr)
		}
	}
	return nil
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
