package command

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"

	"github.com/spf13/pflag"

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
func (c *tlsSettings) resolve(flags *pflag.FlagSet, sys *system) (*tls.Config, error) {
	on, err := c.choiceFromFlags(flags)
	if err != nil || on == tlsOff {
		return nil, err
	}
	inherited := c.inherit(flags, sys)
	if on == tlsUnset {
		if on, err = choiceFromEnvironment(sys, inherited); err != nil || on != tlsOn {
			return nil, err
		}
	}
	return c.config(sys)
}

// explicitlyOff reports whether the user disabled TLS. It is valid only after resolve has returned
// nil.
func (c *tlsSettings) explicitlyOff(flags *pflag.FlagSet, sys *system) bool {
	return flags.Changed("tls") || sys.getenv("LOCK_TLS") != ""
}

// tlsChoice is the TLS setting of one source: the flags or the environment.
type tlsChoice int

const (
	tlsUnset tlsChoice = iota
	tlsOff
	tlsOn
)

func (c *tlsSettings) choiceFromFlags(flags *pflag.FlagSet) (tlsChoice, error) {
	implied := ""
	for _, name := range []string{"ca", "cert", "key", "server-name"} {
		if flags.Changed(name) {
			implied = name
		}
	}
	switch {
	case flags.Changed("tls") && !c.tls && implied != "":
		return tlsUnset, usageErrorf("--tls=false and --%s contradict each other", implied)
	case flags.Changed("tls") && !c.tls:
		return tlsOff, nil
	case flags.Changed("tls") || implied != "":
		return tlsOn, nil
	}
	return tlsUnset, nil
}

// inherit fills unset flags from the environment and reports whether it found any value.
func (c *tlsSettings) inherit(flags *pflag.FlagSet, sys *system) (found bool) {
	for _, from := range []struct {
		flag, variable string
		to             *string
	}{
		{"ca", "LOCK_TLS_CA", &c.ca},
		{"cert", "LOCK_TLS_CERT", &c.cert},
		{"key", "LOCK_TLS_KEY", &c.key},
		{"server-name", "LOCK_TLS_SERVER_NAME", &c.serverName},
	} {
		if value := input.Value(from.variable, sys.getenv(from.variable)); value != "" && !flags.Changed(from.flag) {
			*from.to, found = value, true
		}
	}
	return found
}

func choiceFromEnvironment(sys *system, inherited bool) (tlsChoice, error) {
	switch word := sys.getenv("LOCK_TLS"); strings.ToLower(input.Value("LOCK_TLS", word)) {
	case "":
		if inherited {
			return tlsOn, nil
		}
		return tlsUnset, nil
	case "true", "t", "1", "yes", "on":
		return tlsOn, nil
	case "false", "f", "0", "no", "off":
		return tlsOff, nil
	default:
		return tlsUnset, usageErrorf("LOCK_TLS is %q: expected true or false", word)
	}
}

func (c *tlsSettings) config(sys *system) (*tls.Config, error) {
	config := &tls.Config{ServerName: c.serverName, MinVersion: tls.VersionTLS12}
	if (c.cert == "") != (c.key == "") {
		return nil, usageErrorf("--cert and --key must be used together: %s is missing", c.missing())
	}
	if c.cert != "" {
		cert, err := c.loadPair(sys)
		if err != nil {
			return nil, usageErrorf("loading the client certificate %s with the key %s: %w", c.cert, c.key, err)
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
func (c *tlsSettings) loadPair(sys *system) (tls.Certificate, error) {
	cert, err := os.ReadFile(c.cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := sys.readPrivate(c.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func (c *tlsSettings) missing() string {
	if c.cert == "" {
		return "--cert"
	}
	return "--key"
}

func loadCA(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, usageErrorf("reading the CA certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, usageErrorf("%s has no certificate in PEM form", file)
	}
	return pool, nil
}
