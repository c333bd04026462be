package caddymodule

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication/access"
)

// OperatorOf identifies the operator behind an HTTP request by the authenticated login name or, if
// login is empty, by the client certificate. state may be nil. If no operator matches, the error
// has the lines that would admit the sender.
func OperatorOf(operators access.Operators, login string, state *tls.ConnectionState) (*access.Operator, error) {
	if login != "" {
		if operator := operators.ByUser(login); operator != nil {
			return operator, nil
		}
		return nil, fmt.Errorf("no operator has the login %q; to admit it, add this block to access:\n%s", login, blockForLogin(operators, login))
	}

	if clientcert.FromTLS(state) == nil {
		login = "ops"
		for n := 2; operators.ByUser(login) != nil; n++ {
			login = fmt.Sprintf("ops-%d", n)
		}
		return nil, fmt.Errorf(adviceForNameless, login, blockForLogin(operators, login))
	}
	certificate := clientcert.Current(state)
	if certificate == nil {
		return nil, errors.New("the client certificate has expired; get a new one")
	}
	if operator := operators.ByCertificate(certificate); operator != nil {
		return operator, nil
	}

	leaf := state.PeerCertificates[0]
	block := operatorBlock(operators, leaf.Subject.CommonName, fmt.Sprintf("certificate fingerprint %x", sha256.Sum256(leaf.Raw)))
	return nil, fmt.Errorf("no operator has the client certificate; to admit it, add this block to access:\n%s", block)
}

const adviceForNameless = `only operators have access, and the request has neither a login name nor a client certificate; put this login before lock_status, with a hash from the server's command hash-password:
basic_auth {
	%s HASH
}
and add this block to access:
%s
A login by forward_auth must set {http.auth.user.id}, and clients need 'admit clients' in lock_status`

// plainText matches the text that a Caddyfile takes literally, at least between quotation marks. A visitor chooses
// its login and its certificate's name, and an administrator pastes the block that has them.
var plainText = regexp.MustCompile(`^[\pL\pN_][\pL\pN\pM_@.,:|/=+'\\ -]*[\pL\pN\pM_]$|^[\pL\pN]$`)

func blockForLogin(operators access.Operators, login string) string {
	user := login
	switch {
	case !plainText.MatchString(login):
		user = "{env.OPERATOR_LOGIN} # Set this variable to the login."
	case strings.Contains(login, " "):
		user = `"` + login + `"`
	}
	return operatorBlock(operators, login, "user "+user)
}

// operatorBlock returns a block that may look at all keys. It has the wanted name if that is valid and free.
func operatorBlock(operators access.Operators, wanted, credential string) string {
	if !validName.MatchString(wanted) || !plainText.MatchString(wanted) {
		wanted = "visitor"
	}

	name := wanted
	for n := 2; slices.ContainsFunc(operators, func(o access.Operator) bool { return o.Name == name }); n++ {
		name = fmt.Sprintf("%.50s-%d", wanted, n)
	}
	return fmt.Sprintf("operator %s {\n\t%s\n\tallow look *\n}", name, credential)
}

// adminOperator identifies the sender of a request to the admin endpoint, under access rules.
//
// A certificate needs an operator, even if the rules have none, because deleting the last one would otherwise
// promote it. A sender without TLS could replace the configuration anyway. So it has all rights if it is local, or
// if the rules name no operator.
func adminOperator(operators access.Operators, r *http.Request) (*access.Operator, error) {
	if r.TLS != nil {
		return OperatorOf(operators, "", r.TLS)
	}
	if len(operators) == 0 || isLocalRequest(r) {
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
