package client

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// WithTLS uses TLS on every connection, with a copy of config. Unless config sets ServerName, the
// server's certificate is verified against the host of the address. For certificates in files that
// get renewed, use [WithTLSFiles].
func WithTLS(config *tls.Config) Option {
	return func(o *options) error {
		if config == nil {
			return errors.New("WithTLS needs a *tls.Config; use WithoutTLS to connect without TLS")
		}
		o.tls = settings.Fixed(config.Clone())
		return nil
	}
}

// WithoutTLS turns TLS off, as LOCK_TLS=false does for [NewFromEnv]. It says that the network is
// trusted, so the client sends its access token to other machines unencrypted.
func WithoutTLS() Option {
	return func(o *options) error {
		o.tls, o.tlsOff = nil, true
		return nil
	}
}

// TLSFiles is the argument of [WithTLSFiles]. Every field is optional.
type TLSFiles struct {
	// CA is a PEM file with the certificates to trust instead of the system's.
	CA string
	// Cert and Key are the PEM files of the client certificate and of its private key.
	Cert, Key string
	// ServerName is the name in the server's certificate, if it is not the host of the address.
	ServerName string
	// CAData is the text of a CA file in base64. It applies unless CA exists when the client is created.
	CAData string
}

// WithTLSFiles uses TLS on every connection, and reads the files again for each. While they are
// unreadable or do not match, the client uses the last good ones and logs one warning.
//
// [New] fails if the files are unusable, or if other users can write the key. If they can read it,
// the client logs a warning.
func WithTLSFiles(files TLSFiles) Option {
	return func(o *options) error {
		if (files.Cert == "") != (files.Key == "") {
			return errors.New("WithTLSFiles: Cert and Key must be used together")
		}
		config, err := o.source().LoadTLS(settings.TLSFiles(files))
		if err != nil {
			return fmt.Errorf("WithTLSFiles: %w", err)
		}
		o.tls = settings.TLSFiles(files).Follow(config)
		return nil
	}
}

// WithAccessToken authenticates the client with an access token from the servers' configuration. A
// server without access rules ignores the token.
//
// Without TLS, the token goes only to the loopback or a Unix socket, unless you pass [WithoutTLS]. Calls
// that need another address fail with [ErrRefused].
//
// Surrounding white space, quotation marks and the prefix LOCK_ACCESS_TOKEN= are stripped, so token
// may be the raw content of a file or a variable.
func WithAccessToken(token string) Option {
	token = input.Token(settings.AccessTokenVariable, token)
	return func(o *options) error {
		if !wire.IsAccessToken(token) {
			return fmt.Errorf("WithAccessToken: expected %d to %d visible characters without spaces, as 'caddylock access-token' prints them",
				wire.MinAccessToken, wire.MaxAccessToken)
		}
		o.accessToken = settings.Fixed(token)
		return nil
	}
}

// WithAccessTokenFile is like [WithAccessToken], but reads the token from a file for each new
// connection. It treats the file as [WithTLSFiles] treats a key.
func WithAccessTokenFile(path string) Option {
	return func(o *options) error {
		token, err := o.source().ReadAccessToken(path)
		if err != nil {
			return fmt.Errorf("WithAccessTokenFile: %w", err)
		}
		o.accessToken = o.source().FollowAccessToken(path, token)
		return nil
	}
}

func withCredentials(c settings.Credentials) Option {
	return func(o *options) error {
		o.tls, o.accessToken = cmp.Or(c.TLS, o.tls), cmp.Or(c.AccessToken, o.accessToken)
		o.tlsOff = c.TLSOff
		return nil
	}
}

// credentials are the TLS configuration and the access token of one connection. Each may be unset.
type credentials struct {
	tls         *tls.Config
	accessToken string
}

// readCredentials returns the credentials for a new connection.
func (o *options) readCredentials() credentials {
	return credentials{current(o, o.tls), current(o, o.accessToken)}
}

func current[T any](o *options, credential *settings.Renewable[T]) (value T) {
	if credential == nil {
		return value
	}
	value, problem := credential.Current()
	if problem != nil {
		o.log.Warn("cannot read the renewed credentials: using the last good ones", "error", problem)
	}
	return value
}

// equal reports whether both present the same access token and client certificate.
func (c credentials) equal(other credentials) bool {
	sameChain := func(a, b tls.Certificate) bool { return slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal) }
	return c.accessToken == other.accessToken &&
		(c.tls == other.tls || slices.EqualFunc(c.tls.Certificates, other.tls.Certificates, sameChain))
}

// rejectsCredentials reports whether a server may have sent code because of the client's access
// token or certificate.
func rejectsCredentials(code Code) bool { return code == CodeDenied || code == CodeRevoked }

// withheldAdvice returns the remedy for a denial if the client lacks the token of the enclosing "run", or "".
func (o *options) withheldAdvice() string {
	if !o.tokenWithheld || o.accessToken != nil {
		return ""
	}
	return "; the enclosing 'caddylock run' withheld its access token: use --pass-secrets there, " +
		"or set LOCK_ACCESS_TOKEN_FILE in place of its --access-token-file"
}

// refusesClient reports whether err is a server's refusal of the credentials in a hello.
func refusesClient(err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && refused.Op == wire.OpHello && rejectsCredentials(refused.Code)
}
