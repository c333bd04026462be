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

// source returns the configuration of the CAs against which certificates are verified, or nil for the
// system's CAs.
func (auth *clientAuth) source() json.RawMessage {
	switch {
	case auth.CA != nil:
		return auth.CA
	case len(auth.CACerts) > 0:
		return caddyconfig.JSONModuleObject(caddytls.InlineCAPool{TrustedCACerts: auth.CACerts}, "provider", "inline", nil)
	case len(auth.CAFiles) > 0:
		return caddyconfig.JSONModuleObject(caddytls.FileCAPool{TrustedCACertPEMFiles: auth.CAFiles}, "provider", "file", nil)
	}
	return nil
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
