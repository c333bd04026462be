package settings

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"sync"
)

// Renewable is a credential whose files may be replaced while the client runs. It is safe for
// concurrent use.
type Renewable[T any] struct {
	read func() (T, error) // nil if the value never changes

	mu      sync.Mutex
	last    T
	failing bool
}

// Fixed returns a credential that never changes.
func Fixed[T any](value T) *Renewable[T] { return &Renewable[T]{last: value} }

// Current reads the files again. If they are unusable, as they are halfway through a renewal, it
// returns the last good value. It also returns the problem, but only once until they recover.
func (r *Renewable[T]) Current() (_ T, problem error) {
	if r.read == nil {
		return r.last, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	value, err := r.read()
	if err == nil {
		r.last = value
	} else if !r.failing {
		problem = err
	}
	r.failing = err != nil
	return r.last, problem
}

// Credentials are what a client presents and trusts on a connection. An unused one is nil.
type Credentials struct {
	TLS         *Renewable[*tls.Config]
	AccessToken *Renewable[string]
	// TLSOff reports whether the user has turned TLS off, which lets the token travel unencrypted.
	TLSOff bool
}

// Follow returns credentials that start with the results of [Source.TLS] and [Source.AccessToken],
// and then follow the files.
func (s Source) Follow(config *tls.Config, token string) (c Credentials) {
	if config != nil {
		c.TLS = s.tlsFiles().Follow(config)
	}
	c.TLSOff = config == nil && s.TLSChosen()
	if token != "" {
		c.AccessToken = s.FollowAccessToken(s.AccessTokenFile(), token)
	}
	return c
}

// Follow returns a credential that starts with config and then follows the files.
func (f TLSFiles) Follow(config *tls.Config) *Renewable[*tls.Config] {
	f = f.withOneCA() // A file that vanishes later must not bring back an outdated CAData.
	if !pin(&f.CA, &f.Cert, &f.Key) {
		return Fixed(config)
	}
	return &Renewable[*tls.Config]{last: config, read: func() (*tls.Config, error) { return quiet.LoadTLS(f) }}
}

// FollowAccessToken returns a credential that starts with token and then follows file, if any.
func (s Source) FollowAccessToken(file, token string) *Renewable[string] {
	if file == "" || !pin(&file) {
		return Fixed(token)
	}
	s.Warn = quiet.Warn
	return &Renewable[string]{last: token, read: func() (string, error) { return s.ReadAccessToken(file) }}
}

// quiet does not repeat the warnings of the first read.
var quiet = Source{Warn: func(string) {}}

// pin makes the paths absolute, because the program may change its directory. It reports whether
// the files can be read again. A pipe, such as <(command), cannot.
func pin(paths ...*string) bool {
	for _, path := range paths {
		if *path == "" {
			continue
		}
		if info, err := os.Stat(*path); err == nil && !info.Mode().IsRegular() {
			return false
		}
		if abs, err := filepath.Abs(*path); err == nil {
			*path = abs
		}
	}
	return true
}
