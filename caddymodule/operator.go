package caddymodule

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/caddylock/caddylock/replication/access"
)

// OperatorOf returns the operator who sends an HTTP request: by the name of the login that came
// before, and without one by the certificate of the connection. state may be nil. If no operator
// has them, the error says what to write.
func OperatorOf(operators access.Operators, login string, state *tls.ConnectionState) (*access.Operator, error) {
	if login != "" {
		if who := operators.ByUser(login); who != nil {
			return who, nil
		}
		return nil, fmt.Errorf("no operator has the login %q; add it as a 'user' to an operator block in access", login)
	}
	certificate := certificateOf(state)
	if certificate == nil {
		return nil, errors.New("only operators have access, and the request has neither a login nor a client certificate; put basic_auth before lock_status, or add client_auth to the site's tls")
	}
	if who := operators.ByCertificate(certificate); who != nil {
		return who, nil
	}
	return nil, fmt.Errorf("no operator has the client certificate; add 'certificate fingerprint %s', or another of its fields, to an operator block in access",
		hexSum(state.PeerCertificates[0].Raw))
}

// adminOperator returns who asks the admin endpoint. What comes from this machine without a
// certificate is its administrator's, who could load another configuration there, too.
func adminOperator(operators access.Operators, r *http.Request) (*access.Operator, error) {
	if r.TLS != nil {
		return OperatorOf(operators, "", r.TLS)
	}
	if isFromThisMachine(r) {
		return access.Administrator, nil
	}
	return nil, errors.New("remote operators must present a client certificate; use Caddy's remote administration, or send the request from the server itself")
}

// isFromThisMachine reports whether a request has come over a Unix socket, or from an address
// of the machine that it has come to.
func isFromThisMachine(r *http.Request) bool {
	to, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if to == nil {
		return false
	}
	if to.Network() == "unix" {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	at, _ := netip.ParseAddrPort(to.String())
	return err == nil && (from.Addr().Unmap().IsLoopback() || from.Addr().Unmap() == at.Addr().Unmap())
}
