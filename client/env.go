package client

import (
	"fmt"
	"os"

	"github.com/caddylock/caddylock/client/internal/settings"
)

// NewFromEnv is like [New], but reads the environment variables of the command line:
//
//	LOCK_ADDR             the addresses, separated by commas; the default is 127.0.0.1:7301
//	LOCK_NAME             the client's name, see WithName
//	LOCK_ACCESS_TOKEN     the access token, see WithAccessToken
//	LOCK_TLS              true or false; if it is empty, each of the next four turns TLS on
//	LOCK_TLS_CA           a file with the CA certificates to trust instead of the system's
//	LOCK_TLS_CERT         a file with the client certificate
//	LOCK_TLS_KEY          a file with its private key
//	LOCK_TLS_SERVER_NAME  the name in the server's certificate, if not the host dialled
//
// Options override the variables. An unusable LOCK_NAME is ignored, and any other invalid variable
// is an error. So is a key file that other users can write. If they can read it, the client logs a
// warning. Files are read only once.
func NewFromEnv(opts ...Option) (*Client, error) {
	var warnings []string
	addrs, fromEnv, err := readSettings(settings.Source{
		Getenv: os.Getenv, Command: "caddy lock",
		Warn: func(message string) { warnings = append(warnings, message) },
	})
	if err != nil {
		return nil, fmt.Errorf("lock client: %w", err)
	}
	c, err := New(addrs, append(fromEnv, opts...)...)
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		c.opts.log.Warn("a secret file is not private", "problem", warning)
	}
	return c, nil
}

// readSettings returns the arguments for New.
func readSettings(source settings.Source) (addrs []string, opts []Option, err error) {
	addrs, config, err := source.Servers(nil)
	if err != nil {
		return nil, nil, err
	}
	if config != nil {
		opts = append(opts, WithTLS(config))
	}
	// Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
	if name := WithName(source.Name()); name(new(options)) == nil {
		opts = append(opts, name)
	}
	token, err := source.AccessToken()
	if token != "" {
		opts = append(opts, WithAccessToken(token))
	}
	return addrs, opts, err
}
