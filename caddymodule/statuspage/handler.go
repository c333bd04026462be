package statuspage

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyevents"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/replication/access"
)

func init() {
	caddy.RegisterModule(new(Handler))
	httpcaddyfile.RegisterHandlerDirective("lock_status", parseDirective)
	// Run after the directives that guard a site: basic_auth, abort, error, respond.
	httpcaddyfile.RegisterDirectiveOrder("lock_status", httpcaddyfile.After, "respond")
}

// Handler serves the status page and its API. It is the last handler of its route and expects the
// page at /. To mount it elsewhere, strip the prefix with `handle_path`.
//
// Without access rules, every visitor sees all keys, holders and tokens, so protect the route.
type Handler struct {
	// Who has access. Default: everyone without access rules, and otherwise the operators. If the rules name no
	// operator, and let anonymous clients query all keys, every visitor may look, unless its
	// certificate names a client that may not.
	Admit api.Admit `json:"admit,omitzero"`

	// Allow visitors to force-release locks. Operators are limited to the keys that the access
	// rules allow them. Default: false.
	ForceRelease bool `json:"force_release,omitempty"`

	// Serve the routes of `caddylock handoff`, `drain` and `recover`. Operators also need the right
	// `handoff`. Default: false.
	Handoff bool `json:"handoff,omitempty"`

	// The URLs of the other nodes' pages. Set them if browsers do not reach the nodes at the hosts in
	// peers, for example behind a proxy. Default: the page derives them from its own URL if it can.
	Links *Links `json:"links,omitempty"`

	api *api.Handler
}

// CaddyModule returns the Caddy module information.
func (*Handler) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "http.handlers.lock_status",
		New: func() caddy.Module { return new(Handler) },
	}
}

// Provision sets up the API. The node is looked up on every request, because a later configuration
// may start it.
func (h *Handler) Provision(ctx caddy.Context) error {
	if h.Links != nil {
		if err := h.Links.provision(); err != nil {
			return err
		}
	}
	h.api = api.New(api.Config{
		Node:     caddymodule.RunningNode,
		Log:      func() *zap.Logger { return caddy.Log().Named("lock") },
		ReadOnly: !h.ForceRelease,
		User:     user,
		Operator: operator,
		Admit:    h.Admit,
		Revoked:  func(chains [][]*x509.Certificate) bool { return caddymodule.RevokedBy(ctx, chains) },
	})
	events, err := ctx.App("events")
	if err != nil {
		return fmt.Errorf("getting the events app: %w", err)
	}
	if err := events.(*caddyevents.App).On("stopping", stoppingHandler{h.api}); err != nil {
		return fmt.Errorf("subscribing to the event stopping: %w", err)
	}
	if err := events.(*caddyevents.App).On("started", announcer{listeners.URLOf(ctx)}); err != nil {
		return fmt.Errorf("subscribing to the event started: %w", err)
	}

	allowsChanges := h.ForceRelease || h.Handoff
	if allowsChanges && h.Admit == (api.Admit{}) {
		warnIfUnprotected(ctx)
	}
	return nil
}

// stoppingHandler ends the event streams when the configuration stops. Without a grace_period, the
// HTTP app would wait for them forever. Browsers reconnect after a reload.
type stoppingHandler struct{ api *api.Handler }

// Handle implements [caddyevents.Handler].
func (s stoppingHandler) Handle(context.Context, caddy.Event) error {
	s.api.EndStreams()
	return nil
}

// user returns the requester's login name or certificate subject.
func user(r *http.Request) string {
	return cmp.Or(placeholder(r, "http.auth.user.id"), placeholder(r, "http.request.tls.client.subject"))
}

// placeholder returns the value of a Caddy placeholder, or "" if it is unset.
func placeholder(r *http.Request, name string) string {
	replacer, ok := r.Context().Value(caddy.ReplacerCtxKey).(*caddy.Replacer)
	if !ok {
		return ""
	}
	value, _ := replacer.GetString(name)
	return value
}

// operator returns the operator that sent r.
func operator(operators access.Operators, r *http.Request) (*access.Operator, error) {
	return caddymodule.OperatorOf(operators, placeholder(r, "http.auth.user.id"), r.TLS)
}

// parseDirective sets up the Handler from Caddyfile tokens. Syntax:
//
//	lock_status [<matcher>] {
//		admit operators|clients...
//		force_release
//		handoff
//		link <node> <url>
//	}
func parseDirective(h httpcaddyfile.Helper) (caddyhttp.MiddlewareHandler, error) {
	handler := new(Handler)
	return handler, handler.UnmarshalCaddyfile(h.Dispenser)
}

// UnmarshalCaddyfile implements [caddyfile.Unmarshaler].
func (h *Handler) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the directive's name
	if d.NextArg() {
		return d.Errf("lock_status: unexpected argument '%s'; put options in a block, { … }", d.Val())
	}
	for d.NextBlock(0) {
		switch d.Val() {
		case "admit":
			if err := h.readAdmit(d); err != nil {
				return err
			}
		case "force_release":
			if d.NextArg() {
				return d.Errf("lock_status: force_release takes no value, got '%s'", d.Val())
			}
			h.ForceRelease = true
		case "handoff":
			if d.NextArg() {
				return d.Errf("lock_status: handoff takes no value, got '%s'", d.Val())
			}
			h.Handoff = true
		case "link":
			var link Link
			if !d.AllArgs(&link.Node, &link.URL) {
				return d.Err("lock_status: link takes a node and a URL, such as link 10.0.0.2:7301 https://lock-b.example.com/")
			}
			h.Links = cmp.Or(h.Links, new(Links))
			h.Links.Pages = append(h.Links.Pages, link)
		default:
			return d.Errf("lock_status: unknown option '%s'; use force_release, handoff, link or admit", d.Val())
		}
	}
	return nil
}

func (h *Handler) readAdmit(d *caddyfile.Dispenser) error {
	groups := d.RemainingArgs()
	if len(groups) == 0 {
		return d.Err("lock_status: admit has no value; write operators, clients or both")
	}
	for _, group := range groups {
		switch group {
		case "operators":
			h.Admit.Operators = true
		case "clients":
			h.Admit.Clients = true
		default:
			return d.Errf("lock_status: admit cannot be '%s'; write operators, clients or both", group)
		}
	}
	return nil
}

// Interface guards
var (
	_ caddy.Provisioner           = (*Handler)(nil)
	_ caddyfile.Unmarshaler       = (*Handler)(nil)
	_ caddyhttp.MiddlewareHandler = (*Handler)(nil)
)
