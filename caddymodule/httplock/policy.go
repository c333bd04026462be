package httplock

import (
	"errors"
	"net/http"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
)

func init() {
	caddy.RegisterModule(new(Policy))
}

// Policy sends each request to an upstream that has a free slot, across any number of proxies. It
// works with a `lock` directive that has `per_upstream`:
//
//	lock gpu {
//		per_upstream
//	}
//	reverse_proxy llm-a:8000 llm-b:8000 {
//		lb_policy lock
//	}
//
// A request that the directive does not match takes no slot, and is placed as by `least_conn`.
type Policy struct{ proxy *requestlock.Proxy }

// CaddyModule returns the Caddy module information.
func (*Policy) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "http.reverse_proxy.selection_policies.lock",
		New: func() caddy.Module { return new(Policy) },
	}
}

// Provision checks that there is a directive, and turns on the retries of the reverse_proxy.
func (p *Policy) Provision(ctx caddy.Context) error {
	var proxy *reverseproxy.Handler
	if modules := ctx.Modules(); len(modules) > 1 {
		proxy, _ = modules[len(modules)-2].(*reverseproxy.Handler)
	}
	if proxy == nil {
		return errors.New("lock cannot be the fallback of another policy, which would bypass its limit; write 'lb_policy lock'")
	}

	var err error
	p.proxy, err = requestlock.NewProxy(ctx, proxy)
	return err
}

// Cleanup implements [caddy.CleanerUpper]. The directive owns all that the policy uses.
func (p *Policy) Cleanup() error { return nil }

// Select implements [reverseproxy.Selector].
func (p *Policy) Select(pool reverseproxy.UpstreamPool, r *http.Request, w http.ResponseWriter) *reverseproxy.Upstream {
	return p.proxy.Select(pool, r, w)
}

// UnmarshalCaddyfile implements [caddyfile.Unmarshaler]. Syntax:
//
//	lb_policy lock
func (p *Policy) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the policy's name
	return option.ParseBlock(d, p, nil)
}

// Interface guards
var (
	_ caddy.Provisioner     = (*Policy)(nil)
	_ caddy.CleanerUpper    = (*Policy)(nil)
	_ caddyfile.Unmarshaler = (*Policy)(nil)
	_ reverseproxy.Selector = (*Policy)(nil)
)
