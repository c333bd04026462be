package client

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// WithName sets the name under which operators and other clients see this client, as in "held by
// nightly-sync on web3". The default is the name of the program. The client adds the host.
//
// The name travels in the client ID, which has room for 40 characters of name and host. Longer ones
// are shortened, and characters other than ASCII letters, digits, '.', '_' and '-' are replaced.
func WithName(name string) Option {
	return func(o *options) error {
		if !strings.ContainsAny(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789") {
			return fmt.Errorf("the name %q must contain an ASCII letter or digit", name)
		}
		o.name = name
		return nil
	}
}

// Name returns the name that others see in [Holder], such as "nightly-sync@web3". It need not be
// unique.
func (c *Client) Name() string { return wire.ClientName(c.id) }

func programName() string {
	if len(os.Args) == 0 {
		return ""
	}
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}

// newID returns a client ID made of the name, the host and 128 random bits.
func newID(name string) string {
	var random [16]byte
	rand.Read(random[:])
	host, _ := os.Hostname() // an ID is valid without a host
	return wire.ClientID(name, host, base64.RawURLEncoding.EncodeToString(random[:]))
}
