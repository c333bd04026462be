package api

import (
	"errors"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/internal/httpauth"
	"github.com/caddylock/caddylock/replication/access"
)

// Admit names the groups that have access. If it names any, all other visitors are denied.
type Admit struct {
	// The operators of the access rules. If the rules define none, that is no one.
	Operators bool `json:"operators,omitempty"`

	// The clients of the access rules, identified by an access token in the header `Authorization:
	// Bearer`, by a login with their name and token, or by a certificate. Each sees the keys that it may
	// query, and can change nothing.
	Clients bool `json:"clients,omitempty"`
}

// identify returns the rights of the sender of r. rules may be nil.
func (h *Handler) identify(rules *access.Rules, r *http.Request) (*access.Operator, error) {
	admit := h.config.Admit
	switch {
	case admit != Admit{}:
	case len(rules.Operators()) > 0:
		admit.Operators = true
	case h.isClientByDefault(rules, r):
		admit.Clients = true
	default:
		return h.identifyWithoutOperators(rules, r)
	}

	var failures []error
	if admit.Operators {
		operator, err := h.config.Operator(rules.Operators(), r)
		if err == nil {
			return operator, nil
		}
		failures = append(failures, err)
	}
	if admit.Clients {
		current := rules.At(time.Now())
		if viewer := httpauth.Login(current, r); viewer != nil {
			return viewer, nil
		}
		if viewer := current.Viewer(credentialsOf(r)); viewer != nil {
			return viewer, nil
		}
		failures = append(failures, errors.New("the request has no valid access token or certificate of a client; ask the operator for a current one"))
	}
	return nil, errors.Join(failures...)
}

// isClientByDefault reports whether the sender of r would have all rights, but has no login and a client's
// certificate. One CA often signs the certificates of both the clients and the operators.
//
// It ignores an access token and the certificate's expiry, because neither may turn a client into an administrator.
func (h *Handler) isClientByDefault(rules *access.Rules, r *http.Request) bool {
	admitsEveryone := h.config.Admit == Admit{} && len(rules.Operators()) == 0
	return admitsEveryone && !h.config.HasLogin(r) && rules.Viewer(&access.Credentials{Certificate: clientcert.FromTLS(r.TLS)}) != nil
}

// stranger has the rights of a visitor without a login, under rules that let anonymous clients query all keys.
var stranger = &access.Operator{Client: access.Client{Grants: []access.Grant{{Right: access.Look, Prefix: true}}}}

// identifyWithoutOperators gives all rights to the sender of r, unless a stranger would get around the rules.
func (h *Handler) identifyWithoutOperators(rules *access.Rules, r *http.Request) (*access.Operator, error) {
	hasVerifiedCertificate := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
	if rules == nil || hasVerifiedCertificate || h.config.HasLogin(r) {
		return access.Administrator, nil
	}

	anonymous := access.Operator{Client: *rules.Identify(new(access.Credentials))}
	if !anonymous.MayOnAllKeys(access.Query) {
		return nil, errors.New("the access rules hide keys from strangers, and the request has no login; " +
			"put basic_auth before lock_status, or give lock_status the option 'admit clients'")
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil, errors.New("under access rules a change requires a login, and the request has none; put basic_auth before lock_status")
	}
	return stranger, nil
}

func credentialsOf(r *http.Request) *access.Credentials {
	credentials := &access.Credentials{Token: httpauth.Bearer(r)}

	// A connection can outlast its certificate.
	if certificate := clientcert.FromTLS(r.TLS); certificate != nil {
		if end := certificate.Expires(); end.IsZero() || time.Now().Before(end) {
			credentials.Certificate = certificate
		}
	}
	return credentials
}
