package listeners

import (
	"crypto/x509"
	"encoding/json"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddytls"
)

// clientAuth mirrors client_authentication in Caddy's TLS connection policies. The trusted_* fields
// are deprecated, but Caddy still honours them.
type clientAuth struct {
	Mode      string            `json:"mode"`
	CA        json.RawMessage   `json:"ca"`
	Verifiers []json.RawMessage `json:"verifiers"`
	CACerts   []string          `json:"trusted_ca_certs"`
	CAFiles   []string          `json:"trusted_ca_certs_pem_files"`
	LeafCerts []string          `json:"trusted_leaf_certs"`
}

// TrustPools returns the CAs against which the server verifies client certificates. It loads
// modules, so it may be called only during provisioning.
func (s Server) TrustPools(ctx caddy.Context) (pools []*x509.CertPool, err error) {
	for _, route := range s.Routes {
		for _, auth := range clientAuths(route.HandlersRaw) {
			pool, err := auth.trustPool(ctx)
			if err != nil {
				return nil, err
			}
			pools = append(pools, pool)
		}
	}
	return pools, nil
}

// HTTPTrustPools returns the CAs against which the HTTP servers verify client certificates. All apps
// must have been provisioned.
func HTTPTrustPools(ctx caddy.Context) (pools []*x509.CertPool) {
	app, err := ctx.AppIfConfigured("http")
	if err != nil {
		return nil
	}
	for _, server := range app.(*caddyhttp.App).Servers {
		for _, policy := range server.TLSConnPolicies {
			if policy.TLSConfig != nil && policy.TLSConfig.ClientCAs != nil {
				pools = append(pools, policy.TLSConfig.ClientCAs)
			}
		}
	}
	return pools
}

// clientAuths returns the settings that verify client certificates in handlers and their subroutes.
func clientAuths(handlers []json.RawMessage) (found []*clientAuth) {
	for _, raw := range handlers {
		var handler handlerConfig
		if json.Unmarshal(raw, &handler) != nil {
			continue
		}
		for _, policy := range handler.Policies {
			if auth := policy.ClientAuth; auth != nil && auth.verifies() {
				found = append(found, auth)
			}
		}
		for _, route := range handler.Routes {
			found = append(found, clientAuths(route.Handle)...)
		}
	}
	return found
}

// verifies reports whether a certificate is verified when a client presents one.
func (auth *clientAuth) verifies() bool {
	switch auth.Mode {
	case "verify_if_given", "require_and_verify":
		return true
	case "":
		return auth.CA != nil || len(auth.CACerts)+len(auth.CAFiles) > 0
	}
	return false
}

// trustPool loads the CAs against which certificates are verified.
func (auth *clientAuth) trustPool(ctx caddy.Context) (*x509.CertPool, error) {
	var source struct {
		Raw json.RawMessage `caddy:"namespace=tls.ca_pool.source inline_key=provider"`
	}
	switch {
	case auth.CA != nil:
		source.Raw = auth.CA
	case len(auth.CACerts) > 0:
		source.Raw = caddyconfig.JSONModuleObject(caddytls.InlineCAPool{TrustedCACerts: auth.CACerts}, "provider", "inline", nil)
	case len(auth.CAFiles) > 0:
		source.Raw = caddyconfig.JSONModuleObject(caddytls.FileCAPool{TrustedCACertPEMFiles: auth.CAFiles}, "provider", "file", nil)
	default:
		return x509.SystemCertPool()
	}
	module, err := ctx.LoadModule(&source, "Raw")
	if err != nil {
		return nil, err
	}
	return module.(caddytls.CA).CertPool(), nil // Caddy rejects any other type of module.
}

// admitsUnverified reports whether a client can connect without a certificate or with a self-signed
// one. auth may be nil.
func (auth *clientAuth) admitsUnverified() bool {
	if auth == nil {
		return true
	}
	checked := len(auth.Verifiers)+len(auth.LeafCerts) > 0
	switch auth.Mode {
	case "require_and_verify":
		return false
	case "require":
		return !checked
	case "":
		return !checked && auth.CA == nil && len(auth.CACerts)+len(auth.CAFiles) == 0
	}
	return true
}
