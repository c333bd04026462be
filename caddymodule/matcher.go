package caddymodule

import (
	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/mholt/caddy-l4/layer4"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func init() {
	caddy.RegisterModule(new(Matcher))
}

// Matcher recognizes the lock protocol, so that locks can share a port with other protocols. It
// matches a TLS client only after the `tls` handler. Put its route first, because other matchers
// can wait for more bytes than a lock client sends:
//
//	@lock lock
//	route @lock {
//		lock
//	}
type Matcher struct{}

// CaddyModule returns the Caddy module information.
func (*Matcher) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "layer4.matchers.lock",
		New: func() caddy.Module { return new(Matcher) },
	}
}

// Match reports whether the connection starts like the lock protocol.
func (*Matcher) Match(cx *layer4.Connection) (bool, error) {
	seen := cx.MatchingBytes()
	match, certain := wire.Recognize(seen)
	switch {
	case certain:
		return match, nil
	case len(seen) >= layer4.MaxMatchingBytes:
		return false, layer4.ErrMatchingBufferFull
	default:
		return false, layer4.ErrConsumedAllPrefetchedBytes
	}
}

// UnmarshalCaddyfile sets up the Matcher from Caddyfile tokens. Syntax:
//
//	lock
func (m *Matcher) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the matcher's name
	return option.ParseBlock(d, m, nil)
}

// Interface guards
var (
	_ caddyfile.Unmarshaler = (*Matcher)(nil)
	_ layer4.ConnMatcher    = (*Matcher)(nil)
)
