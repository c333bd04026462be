package caddymodule

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestOperatorBlockErrors(t *testing.T) {
	t.Setenv("LOCK_TEST_EMPTY", "")
	anna := func(options string) string { return "operator anna {\n" + options + "\n}" }
	for _, c := range []struct{ options, want string }{
		{"operator {\n}", "option operator has no name; add one, such as 'operator anna { … }'"},
		{"operator anna ben {\n}", "option operator 'anna' has 'ben' after the name; put user or certificate inside its block"},
		{anna("login anna"), "option operator 'anna' has no option 'login'; write one of user, certificate, allow, deny"},
		{anna("user"), "option user has no value; write a login name, such as 'user anna'"},
		{anna("allow"), "option allow is incomplete; write look or force_release and the keys, or handoff, such as 'allow force_release team-a/*'"},
		{anna("allow acquire *"), "option allow cannot be 'acquire'; write look or force_release and the keys, or handoff"},
		{anna("allow look"), "option allow look has no keys; add them"},
		{anna("allow look force_release team-a/*"), "option allow has the key 'force_release'; write a line for each of look, force_release and handoff"},
		{anna("allow look team-a/*, team-b/*"), "with the character , in it"},
		{anna("allow handoff *"), "option allow has '*' after handoff, which takes no keys; write 'allow handoff' alone"},
		{anna("deny handoff"), "option deny cannot be 'handoff'; write look or force_release and the keys"},
		{anna("user {env.LOCK_TEST_EMPTY}\nallow look *"), "access operator 'anna' user has {env.LOCK_TEST_EMPTY}, which is empty"},
		{anna("user anna\nallow look */x"), "access operator 'anna' allows '*/x'; use * only at the end"},
		{anna("user anna\nallow look *\ndeny look */x"), "access operator 'anna' denies '*/x'; use * only at the end"},
		{anna("certificate common_name x\nallow look *"), "access operator 'anna' has the unknown certificate field 'common_name'"},
		{anna("user a\nallow look *") + "\n" + anna("user b\nallow look *"), "access has the operator 'anna' twice; merge the two blocks"},
		{anna("user a\nallow look *") + "\noperator ben {\nuser a\nallow look *\n}", "access has the user 'a' in the operators 'anna' and 'ben'; list it in only one"},
	} {
		err := validateCaddyfile(appConfig("access {\nallow acquire *\n" + c.options + "\n}"))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\nerror: %v\nwant:  %s", c.options, err, c.want)
		}
	}
}

// operatorsJSON configures two operators that are identified by certificates.
const operatorsJSON = `"access": {"allow": {"acquire": ["*"]}, "operators": [
	{"name": "chief", "certificates": [{"field": "subject.common_name", "value": "chief"}], "allow": {"force_release": ["*"], "handoff": true}},
	{"name": "anna", "certificates": [{"field": "san.dns_names", "value": "anna"}], "allow": {"look": ["mine/*"], "force_release": ["mine/*"]}}
]}`

func TestRemoteAdminEnforcesOperatorRights(t *testing.T) {
	addr, local, remote := ports.Free(t), ports.Free(t), ports.Free(t)
	ca := newAuthority(t)
	chief, anna, ben := ca.issue("chief"), ca.issue("anna"), ca.issue("ben")
	run(t, plainConfig(addr, ""))
	config := strings.Replace(remoteAdmin(addr, local, remote, chief, anna), `"lock": {}`, `"lock": {`+operatorsJSON+`}`, 1)
	// Caddy lets both of them do everything, and leaves the rest to the access rules.
	config = config[:strings.Index(config, `, "permissions"`)] + `}, {"public_keys": ["` + base64DER(ben) + `"]}]}` + config[strings.Index(config, "\n\t},\n\t\"apps\""):]
	if err := caddy.Load([]byte(config), true); err != nil {
		t.Fatal(err)
	}
	s := nodetest.Dial(t, addr)
	own, others := s.Acquire("60", "mine/x"), s.Acquire("60", "others/x")
	byAnna, byBen, byChief := remoteCaller(t, remote, anna), remoteCaller(t, remote, ben), remoteCaller(t, remote, chief)
	for _, c := range []struct {
		by           func(method, path string) (int, string)
		method, path string
		status       int
		want         string
	}{
		{byAnna, "GET", "/lock/keys/mine%2Fx", 200, `"key":"mine/x"`},
		{byAnna, "GET", "/lock/keys/others%2Fx", 403, "operator 'anna' may not look at the key"},
		{byAnna, "DELETE", fmt.Sprintf("/lock/keys/?key=others/x&token=%s", others), 403, "add 'allow force_release' for this key"},
		{byAnna, "POST", "/lock/handoff", 403, "add 'allow handoff' to the operator's block in access"},
		{byBen, "GET", "/lock/status", 403, "certificate fingerprint " + hashOf(ben.Certificate[0])},
		{byBen, "DELETE", fmt.Sprintf("/lock/keys/?key=mine/x&token=%s", own), 403, "no operator has"},
		{byBen, "POST", "/lock/handoff", 403, "no operator has"},
		{byChief, "POST", "/lock/handoff", 409, "this one has no peers"},
		{byAnna, "POST", "/lock/recover?dry_run=true", 403, "may not recover the quorum; add 'allow handoff'"},
		{byAnna, "POST", "/lock/drain", 403, "add 'allow handoff'"},
		{byBen, "POST", "/lock/recover", 403, "no operator has"},
		{byChief, "POST", "/lock/recover", 409, "cannot recover"},
		{byAnna, "DELETE", fmt.Sprintf("/lock/keys/?key=mine/x&token=%s", own), 200, "mine/x"},
		{byChief, "DELETE", fmt.Sprintf("/lock/keys/?key=others/x&token=%s", others), 200, "others/x"},
	} {
		if status, body := c.by(c.method, c.path); status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: got %d %s, want %d %s", c.method, c.path, status, body, c.status, c.want)
		}
	}
	s.Acquire("60", "others/y")
	if status, body := request(t, http.MethodGet, "http://"+local+"/lock/keys"); status != http.StatusOK || !strings.Contains(body, "others/y") {
		t.Errorf("local request: got %d %s, want 200 with all keys", status, body)
	}
}

func TestUnderAccessRulesARemoteCertificateNeedsAnOperator(t *testing.T) {
	addr, local := ports.Free(t), ports.Free(t)
	ca := newAuthority(t)
	chief := ca.issue("chief")
	run(t, plainConfig(addr, ""))
	for _, c := range []struct {
		rules         string
		look, handoff int
	}{
		{"", http.StatusOK, http.StatusConflict},
		{operatorsJSON, http.StatusOK, http.StatusConflict},
		{`"access": {"allow": {"acquire": ["*"]}}`, http.StatusForbidden, http.StatusForbidden},
		{`"access": {"allow": {"query": ["*"]}}`, http.StatusForbidden, http.StatusForbidden}, // Only the page lets everyone look.
	} {
		remote := ports.Free(t)
		config := strings.Replace(remoteAdmin(addr, local, remote, chief, ca.issue("anna")), `"lock": {}`, `"lock": {`+c.rules+`}`, 1)
		must(t, caddy.Load([]byte(config), true))
		byChief := remoteCaller(t, remote, chief)
		look, body := byChief("GET", "/lock/keys")
		if handoff, _ := byChief("POST", "/lock/handoff"); look != c.look || handoff != c.handoff {
			t.Errorf("%s: got %d %s and %d, want %d and %d", c.rules, look, body, handoff, c.look, c.handoff)
		}
		if status, body := request(t, http.MethodGet, "http://"+local+"/lock/keys"); status != http.StatusOK {
			t.Errorf("%s: a local request got %d %s, want 200", c.rules, status, body)
		}
	}
}

func TestWithoutOperatorsTheAdminEndpointAdmitsAnyMachineWithoutTLS(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/lock/status", http.NoBody)
	if operator, err := adminOperator(nil, r); operator != access.Administrator {
		t.Errorf("got %+v (%v), want the administrator", operator, err)
	}
}

func TestIsLocalRequest(t *testing.T) {
	t.Parallel()
	at := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 2019}
	for _, c := range []struct {
		to   net.Addr
		from string
		ok   bool
	}{
		{&net.UnixAddr{Net: "unix", Name: "/run/admin.sock"}, "@", true}, {at, "127.0.0.1:5000", true}, {at, "[::1]:5000", true}, {at, "[::ffff:127.0.0.1]:5000", true},
		{at, "192.0.2.1:5000", true}, {at, "192.0.2.2:5000", false}, {at, "@", false}, {at, "", false}, {nil, "127.0.0.1:5000", false},
	} {
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, c.to), http.MethodGet, "/lock/status", http.NoBody)
		r.RemoteAddr = c.from
		if ok := isLocalRequest(r); ok != c.ok {
			t.Errorf("from %q to %v: got %t, want %t", c.from, c.to, ok, c.ok)
		}
	}
}

func TestRevokedOperatorCertificateIsRejected(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	revoked, good := ca.issue("revoked"), ca.issue("good")
	file, err := revocation.Parse("crl.pem", ca.revoke(revoked))
	must(t, err)
	options := replication.DefaultOptions()
	options.Revoked, err = revocation.New([]*revocation.File{file}, []*x509.CertPool{ca.pool()})
	must(t, err)
	for _, c := range []struct {
		cert tls.Certificate
		ok   bool
	}{{revoked, false}, {good, true}} {
		leaf, err := x509.ParseCertificate(c.cert.Certificate[0])
		must(t, err)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/lock/status", http.NoBody)
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf, ca.cert}}}
		if operator, err := newAdmin().api.OperatorOf(options, r); (err == nil) != c.ok {
			t.Errorf("%s: got %+v (%v), want accepted = %t", leaf.Subject, operator, err, c.ok)
		}
	}
}
