package api

import (
	"errors"
	"fmt"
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

// onlooker may look at all keys, and change nothing.
var onlooker = &access.Operator{Client: access.Client{Grants: []access.Grant{{Right: access.Look, Prefix: true}}}}

// identify returns the rights of the sender of r. rules may be nil.
//
// Under access rules, only the rules give rights. A login or a certificate that they do not name gives none,
// because deleting its line would otherwise promote it.
func (h *Handler) identify(rules *access.Rules, r *http.Request) (*access.Operator, error) {
	if h.config.Admit != (Admit{}) {
		return h.identifyAmong(h.config.Admit, rules, r)
	}
	if rules == nil {
		return access.Administrator, nil
	}

	operator, err := h.identifyAmong(Admit{Operators: true}, rules, r)
	onlyLooks := r.Method == http.MethodGet || r.Method == http.MethodHead
	if err == nil || !onlyLooks || h.config.NoOnlookers || !letsEveryoneLook(rules) {
		return operator, err
	}

	// An expired certificate counts too, because its end must not lift the client's denials.
	client := rules.Viewer(&access.Credentials{Certificate: clientcert.FromTLS(r.TLS)})
	if client != nil && !client.MayOnAllKeys(access.Look) {
		return nil, fmt.Errorf("the certificate names the client '%s', which may not query all keys; to show it its own, add 'admit operators clients' to lock_status", client.Name)
	}
	return onlooker, nil
}

// letsEveryoneLook reports whether the rules name no operator, and let anonymous clients query all keys. Fewer keys
// are not enough, because a check of jobs would pass on a list that lacks the failing one.
func letsEveryoneLook(rules *access.Rules) bool {
	anonymous := access.Operator{Client: *rules.Identify(new(access.Credentials))}
	return len(rules.Operators()) == 0 && anonymous.MayOnAllKeys(access.Query)
}

func (h *Handler) identifyAmong(admit Admit, rules *access.Rules, r *http.Request) (*access.Operator, error) {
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
		credentials := &access.Credentials{Token: httpauth.Bearer(r), Certificate: clientcert.Current(r.TLS)}
		if viewer := current.Viewer(credentials); viewer != nil {
			return viewer, nil
		}
		if credentials.Token != nil {
			failures = nil // The sender meant to be a client, so advice for operators would mislead it.
		}
		failures = append(failures, errors.New("the request has no valid access token or certificate of a client; ask the operator for a current one"))
	}
	return nil, errors.Join(failures...)
}
