package caddymodule

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication/access"
)

// OperatorOf identifies the operator behind an HTTP request by the authenticated login name or, if
// login is empty, by the client certificate. state may be nil. If no operator matches, the error
// explains how to configure one.
func OperatorOf(operators access.Operators, login string, state *tls.ConnectionState) (*access.Operator, error) {
	if login != "" {
		if operator := operators.ByUser(login); operator != nil {
			return operator, nil
		}
		return nil, fmt.Errorf("no operator has the login %q; add it as a 'user' to an operator block in access", login)
	}
	certificate := clientcert.FromTLS(state)
	if certificate == nil {
		return nil, errors.New("only operators have access, and the request has neither a login nor a client certificate; put basic_auth before lock_status, or add client_auth to the site's tls")
	}
	if operator := operators.ByCertificate(certificate); operator != nil {
		return operator, nil
	}
	return nil, fmt.Errorf("no operator has the client certificate; add 'certificate fingerprint %x', or another of its fields, to an operator block in access",
		sha256.Sum256(state.PeerCertificates[0].Raw))
}

// adminOperator identifies the sender of a request to the admin endpoint. A local request without
// TLS has all rights, because its sender could replace the configuration anyway.
func adminOperator(operators access.Operators, r *http.Request) (*access.Operator, error) {
	if r.TLS != nil {
		return OperatorOf(operators, "", r.TLS)
	}
	if isLocalRequest(r) {
		return access.Administrator, nil
	}
	return nil, errors.New("remote operators must present a client certificate; use Caddy's remote administration, or send the request from the server itself")
}

// isLocalRequest reports whether r arrived over a Unix socket, from a loopback address, or from the
// IP address that it was sent to.
func isLocalRequest(r *http.Request) bool {
	to, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if to == nil {
		return false
	}
	if to.Network() == "unix" {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	local, _ := netip.ParseAddrPort(to.String())
	return err == nil && (from.Addr().Unmap().IsLoopback() || from.Addr().Unmap() == local.Addr().Unmap())
}
