package listeners

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddytls"

	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// policyConfig mirrors one of Caddy's TLS connection policies.
type policyConfig struct {
	ClientAuth  *clientAuth `json:"client_authentication"`
	DefaultSNI  string      `json:"default_sni"`
	FallbackSNI string      `json:"fallback_sni"`
}

// Policy is one way in which a server answers TLS handshakes.
type Policy struct {
	// Names select the certificate for clients that send no name, or an unknown one.
	Names []string
	// Clients verifies client certificates. It is nil if they are not verified.
	Clients *Trust
	// RequiresCertificate reports whether every client must have a verified certificate.
	RequiresCertificate bool
}

// Trust is a set of trusted CAs.
type Trust struct {
	Pool *x509.CertPool
	// CAs is empty if the pool does not list its certificates, as the system's does not.
	CAs []*x509.Certificate
}

// Policies returns the server's TLS policies, or none if it has no TLS. It loads modules, so it may be
// called only during provisioning.
func (s Server) Policies(ctx caddy.Context) (policies []Policy, err error) {
	configs := policiesIn([]json.RawMessage{s.tls})
	for i := range configs {
		configs[i].ClientAuth = nil // The web server's own TLS passes no client certificate to the node.
	}
	for _, route := range s.Routes {
		configs = append(configs, policiesIn(route.HandlersRaw)...)
	}

	for _, config := range configs {
		policy := Policy{
			Names:               slices.DeleteFunc([]string{config.DefaultSNI, config.FallbackSNI}, func(name string) bool { return name == "" }),
			RequiresCertificate: !config.ClientAuth.admitsUnverified(),
		}
		if auth := config.ClientAuth; auth != nil && auth.verifies() {
			policy.Clients, err = LoadTrust(ctx, auth.source())
			if err != nil {
				return nil, err
			}
		}
		policies = append(policies, policy)
	}
	return policies, nil
}

// FallbackNames returns the values of fallback_sni in the server's tls handlers.
func (s Server) FallbackNames() (names []string) {
	for _, route := range s.Routes {
		for _, config := range policiesIn(route.HandlersRaw) {
			if config.FallbackSNI != "" {
				names = append(names, config.FallbackSNI)
			}
		}
	}
	return names
}

// policiesIn returns the policies of the tls handlers among handlers and their subroutes.
func policiesIn(handlers []json.RawMessage) (found []policyConfig) {
	for _, raw := range handlers {
		var handler handlerConfig
		if json.Unmarshal(raw, &handler) != nil {
			continue
		}
		if handler.Handler == "tls" && len(handler.Policies) == 0 {
			found = append(found, policyConfig{})
		}
		found = append(found, handler.Policies...)
		for _, route := range handler.Routes {
			found = append(found, policiesIn(route.Handle)...)
		}
	}
	return found
}

// LoadTrust loads a trust_pool, or the system's CAs if raw is nil.
func LoadTrust(ctx caddy.Context, raw json.RawMessage) (*Trust, error) {
	if raw == nil {
		pool, err := x509.SystemCertPool()
		return &Trust{Pool: pool}, err
	}

	source := struct {
		Raw json.RawMessage `caddy:"namespace=tls.ca_pool.source inline_key=provider"`
	}{raw}
	module, err := ctx.LoadModule(&source, "Raw")
	if err != nil {
		return nil, err
	}

	trust := &Trust{Pool: module.(caddytls.CA).CertPool()} // Caddy rejects any other type of module.
	if provider, ok := module.(caddytls.CertificateProvider); ok {
		trust.CAs = provider.Certificates()
	}
	return trust, nil
}

// SiteNames returns the host names of the HTTP sites that have been provisioned.
func SiteNames(ctx caddy.Context) (names []string) {
	app, err := ctx.AppIfConfigured("http")
	if err != nil {
		return nil
	}
	for _, server := range app.(*caddyhttp.App).Servers {
		for _, route := range server.Routes {
			names = append(names, patternsOf[caddyhttp.MatchHost](route.MatcherSets)...)
		}
	}
	return names
}

// ManagedNames returns the host names, in lower case, of the HTTP sites that bring their own certificates.
// It provisions the http app.
func ManagedNames(ctx caddy.Context) (names []string, err error) {
	app, err := ctx.AppIfConfigured("http")
	if errors.Is(err, caddy.ErrNotConfigured) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	replacer := caddy.NewReplacer()
	for _, server := range app.(*caddyhttp.App).Servers {
		auto := server.AutoHTTPS
		if auto == nil || auto.Disabled || auto.DisableCerts {
			continue
		}
		for _, route := range routing.Routes(server) {
			for _, host := range patternsOf[caddyhttp.MatchHost](route.MatcherSets) {
				name := replacer.ReplaceKnown(host, "")
				if !slices.Contains(auto.Skip, name) && !slices.Contains(auto.SkipCerts, name) {
					names = append(names, strings.ToLower(name))
				}
			}
		}
	}
	return names, nil
}
