package client

import (
	"fmt"
	"os"

	"github.com/caddylock/caddylock/client/internal/settings"
)

// NewFromEnv is like [New], but reads the environment variables of the command line:
//
//	LOCK_ADDR               the addresses, separated by commas; the default is 127.0.0.1:7301
//	LOCK_NAME               the client's name, see WithName
//	LOCK_ACCESS_TOKEN       the access token, see WithAccessToken
//	LOCK_ACCESS_TOKEN_FILE  instead of that, a file with the token, see WithAccessTokenFile
//	LOCK_TLS                true or false; if it is empty, each of the next four turns TLS on
//	LOCK_TLS_CA             a file with the CA certificates to trust instead of the system's
//	LOCK_TLS_CERT           a file with the client certificate
//	LOCK_TLS_KEY            a file with its private key
//	LOCK_TLS_SERVER_NAME    the name in the server's certificate, if not the host dialled
//
// Options override the variables. An unusable LOCK_NAME is ignored, and any other invalid variable
// is an error. The files are checked, and read for each new connection, as with [WithTLSFiles].
func NewFromEnv(opts ...Option) (*Client, error) {
	o := defaultOptions()
	addrs, fromEnv, err := readSettings(o.source())
	if err != nil {
		return nil, fmt.Errorf("lock client: %w", err)
	}
	return o.newClient(addrs, append(fromEnv, opts...))
}

// source returns the reader of the variables and of secret files.
func (o *options) source() settings.Source {
	return settings.Source{
		Getenv: os.Getenv, Command: "caddylock",
		Warn: func(message string) { o.exposedFiles = append(o.exposedFiles, message) },
	}
}

// readSettings returns the arguments for New.
func readSettings(source settings.Source) (addrs []string, opts []Option, err error) {
	addrs, config, err := source.Servers(nil)
	if err != nil {
		return nil, nil, err
	}
	// Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
	if name := WithName(source.Name()); name(new(options)) == nil {
		opts = append(opts, name)
	}
	token, err := source.AccessToken()
	return addrs, append(opts, withCredentials(source.Follow(config, token))), err
}
