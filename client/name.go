package client

import (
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
func (c *Client) Name() string { return wire.ClientName(c.identity.Load().id) }

func programName() string {
	if len(os.Args) == 0 {
		return ""
	}
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}
