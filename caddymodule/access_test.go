package caddymodule

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

const accessToken = "the-access-token-of-deploy"

// mutualTLS is a listener that identifies clients by their certificates.
type mutualTLS struct {
	t                *testing.T
	addr             string
	servers, clients *authority
	replacements     []string
}

func newMutualTLS(t *testing.T) *mutualTLS {
	m := &mutualTLS{t: t, addr: ports.Free(t), servers: newAuthority(t), clients: newAuthority(t)}
	cert, key := m.servers.files(m.servers.issue(serverName))
	m.replacements = []string{
		":7301", m.addr, ":7443", portOf(ports.Free(t)),
		"/etc/caddy/lock.pem", cert, "/etc/caddy/lock-key.pem", key, "/etc/caddy/clients-ca.pem", m.clients.certFile(),
	}
	return m
}

func (m *mutualTLS) connect(certs ...tls.Certificate) *nodetest.Caller {
	m.t.Helper()
	return nodetest.DialTLS(m.t, m.addr, &tls.Config{RootCAs: m.servers.pool(), ServerName: serverName, Certificates: certs})
}

// hello connects, sends line as the first request, and returns the reply.
func (m *mutualTLS) hello(line string, certs ...tls.Certificate) (s *nodetest.Caller, answer string) {
	m.t.Helper()
	conn, err := tls.Dial("tcp", m.addr, &tls.Config{RootCAs: m.servers.pool(), ServerName: serverName, Certificates: certs})
	must(m.t, err)
	s = nodetest.NewCaller(m.t, conn)
	return s, s.Call(line)
}

func TestAccessRulesAreEnforced(t *testing.T) {
	m := newMutualTLS(t)
	t.Setenv("DEPLOY_TOKEN_SHA256", hashOf([]byte(accessToken)))
	runFile(t, "../packaging/caddyfiles/access.caddyfile", m.replacements...)

	backup, unknown := m.connect(m.clients.issue("backup.example.com")), m.connect(m.clients.issue("x.example.com"))
	if _, got := m.hello("H a-client-of-this-test 1 " + accessToken + "x"); got != "E H denied -" {
		t.Errorf("hello with a wrong access token: got %q, want a denial", got)
	}
	deploy, got := m.hello("H a-client-of-this-test 1 " + accessToken)
	if !strings.HasPrefix(got, "H lock/1 active") {
		t.Errorf("hello with the access token: got %q, want success", got)
	}
	for _, key := range []string{"backup/db", "backup/files"} {
		token := backup.Acquire("30", key)
		backup.Release(token, key)
		backup.Expect("Q "+key, "E Q denied "+key)
	}
	deploy.Release(deploy.Acquire("30", "backup/db"), "backup/db")
	deploy.Expect("A 30 try backup/files", "E A denied backup/files")
	deploy.Expect("Q backup/files", "Q 0 0 0 backup/files")
	unknown.Expect("A 30 try backup/db", "E A denied backup/db")
	unknown.Expect("Q public/x", "Q 0 0 0 public/x")
	withSplitConns(t, m.addr, &tls.Config{RootCAs: m.servers.pool(), ServerName: serverName}, func(s *nodetest.Caller) {
		s.Expect("Q public/x", "Q 0 0 0 public/x")
	})
}

func TestReloadAppliesRulesToOpenConnections(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, ""))
	s := nodetest.Dial(t, addr)
	token := s.Acquire("3600", "k")
	mustLoad(t, plainConfig(addr, "access {\nallow query *\n}"))
	s.ExpectHolder(token, "k")
	s.Expect("A 30 try other", "E A denied other")
	s.Expect(fmt.Sprintf("R %s k", token), "E R denied k")
	mustLoad(t, plainConfig(addr, ""))
	s.Release(token, "k")
}

// fullCertificate returns a certificate with a value in every field that rules can match.
func fullCertificate(ca *authority) (cert tls.Certificate, leaf *x509.Certificate) {
	template := certificateTemplate("backup")
	template.Subject = pkix.Name{
		CommonName: "backup", SerialNumber: "17", Organization: []string{"Example", "Other"}, OrganizationalUnit: []string{"Night"},
		Country: []string{"FI"}, Locality: []string{"Turku"}, Province: []string{"SW"}, StreetAddress: []string{"Quay 1"}, PostalCode: []string{"20100"},
	}
	template.DNSNames, template.EmailAddresses = []string{"first.example.com", "second.example.com"}, []string{"ops@example.com"}
	template.IPAddresses = []net.IP{net.ParseIP("192.0.2.7")}
	template.URIs = []*url.URL{{Scheme: "spiffe", Host: "example.com", Path: "/backup"}}
	key := newKey(ca.t)
	leaf = ca.sign(template, ca.cert, key)
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}, leaf
}

// withAccess is packaging/caddyfiles/access.caddyfile with other rules.
func (m *mutualTLS) withAccess(rules string, oldnew ...string) string {
	m.t.Helper()
	file := configFile(m.t, "../packaging/caddyfiles/access.caddyfile", append(oldnew, m.replacements...)...)
	begin, rest, _ := strings.Cut(file, "access {")
	_, end, _ := strings.Cut(rest, "\n\t\t}\n")
	return strings.Replace(begin+"access {\n"+rules+"\n}\n"+end, "{\n", "{\n\tadmin off\n", 1)
}

func certificateRule(field, value string) string {
	return fmt.Sprintf("client c {\ncertificate %s %q\nallow acquire *\n}", field, value)
}

func TestAnyCertificateFieldIdentifiesClient(t *testing.T) {
	m := newMutualTLS(t)
	cert, leaf := fullCertificate(m.clients)
	fingerprint := hashOf(leaf.Raw)
	public, err := leaf.PublicKey.(*ecdsa.PublicKey).Bytes()
	must(t, err)
	run(t, m.withAccess("allow query *"))
	s := m.connect(cert)
	for field, value := range map[string]string{
		"subject.common_name": "backup", "subject.serial": "17", "subject.organization": "Other", "subject.organization.0": leaf.Subject.Organization[0],
		"subject.organizational_unit": "Night", "subject.country": "FI", "subject.locality": "Turku", "subject.province": "SW",
		"subject.street_address": "Quay 1", "subject.postal_code": "20100", "subject": leaf.Subject.String(),
		"issuer.common_name": "Test CA", "issuer": "CN=Test CA", "serial": fmt.Sprintf("serial=%02X", leaf.SerialNumber),
		"san.dns_names": "Second.example.com", "san.dns_names.1": "second.example.com", "san.emails": "ops@example.com",
		"san.ips": "192.0.2.7", "san.uris": "spiffe://example.com/backup",
		"fingerprint": strings.ToUpper(fingerprint[:2]) + ":" + fingerprint[2:], "public_key_sha256": hashOf(public),
	} {
		mustLoad(t, m.withAccess(certificateRule(field, value)))
		if got := s.Call(fmt.Sprintf("A 30 try %s", field)); !strings.HasPrefix(got, "A ") {
			t.Errorf("certificate %s %s: got %q, want a grant", field, value, got)
		}
		other := "x" + value
		if clientcert.IsHash(field) {
			other = hashOf([]byte(other))
		} else if field == "serial" {
			other = value + "0"
		}
		mustLoad(t, m.withAccess(certificateRule(field, other)))
		s.Expect("A 30 try "+field, "E A denied "+field)
	}
}

// A self-signed certificate can contain any name.
func TestUnverifiedCertificateMatchesOnlyByHash(t *testing.T) {
	m := newMutualTLS(t)
	cert, leaf := fullCertificate(newAuthority(t))
	unverified := []string{"mode verify_if_given", "mode require", "trust_pool file /etc/caddy/clients-ca.pem", "# /etc/caddy/clients-ca.pem"}
	run(t, m.withAccess(certificateRule("subject.common_name", "backup"), unverified...))
	s := m.connect(cert)
	s.Expect("A 30 try k", "E A denied k")
	mustLoad(t, m.withAccess(certificateRule("fingerprint", hashOf(leaf.Raw)), unverified...))
	s.Acquire("30", "k")
	// This is openssl's hash. Caddy's placeholder omits the algorithm identifier.
	mustLoad(t, m.withAccess(certificateRule("public_key_sha256", hashOf(leaf.RawSubjectPublicKeyInfo)), unverified...))
	s.Acquire("30", "another")
}

func TestAccessBlockErrors(t *testing.T) {
	t.Setenv("LOCK_TEST_EMPTY", "")
	t.Setenv("LOCK_TEST_LIST", "a/,b/")
	client := func(options string) string { return "access {\nclient backup {\n" + options + "\n}\n}" }
	known := "token_sha256 " + hashOf(nil) + "\n"
	for _, c := range []struct{ options, want string }{
		{"access {\nallow\n}", "option access option allow is incomplete; write acquire, acquire_shared, release or query and the keys, such as 'allow acquire backup/*'"},
		{"access {\nallow acquire\n}", "option allow is incomplete"},
		{"access {\nallow read *\n}", "option allow cannot be 'read'; write acquire, acquire_shared, release or query and the keys"},
		{"access {\nallow acquire backup/db, reports/daily\n}", `option allow has the key 'backup/db,' with the character , in it; separate keys with spaces, or quote a key that contains this character, as in "backup/a,b"`},
		{"access {\nallow acquire backup/db,reports/daily\n}", "with the character , in it"},
		{"access {\nallow acquire “backup/db”\n}", "option allow has the key '“backup/db”' with the character “ (U+201C) in it; separate keys with spaces"},
		{"access {\nallow acquire 'backup/db'\n}", "with the character ' in it"},
		{"access {\nallow acquire backup/\u200bdb\n}", "with an invisible character (U+200B) in it"},
		{"access {\nallow acquire backup/＊\n}", "with the character ＊ (U+FF0A) in it"},
		{"access {\nallow acquire \"backup/\"*\n}", `option allow has * after "backup/", which would match all keys; move the * inside the quotes`},
		{"access {\nallow acquire release backup/*\n}", "option allow has the key 'release'; write a line for each of acquire, acquire_shared, release and query"},
		{"access {\nallow acquire {env.LOCK_TEST_EMPTY}*\n}", "access allows a key that has {env.LOCK_TEST_EMPTY}, which is empty; set it in caddy's environment"},
		{"access {\nallow acquire {env.LOCK_TEST_NONE}*\n}", "access allows a key that has {env.LOCK_TEST_NONE}, which is empty"},
		{"access {\nallow acquire {env.LOCK_TEST_LIST}*\n}", "access allows '{env.LOCK_TEST_LIST}*', where {env.LOCK_TEST_LIST} has the character , in it; set it to a key"},
		{"access {\nclient backup " + accessToken + " {\nallow acquire *\n}\n}", "option client 'backup' has more than a name on its line; put certificate or token_sha256 inside its block"},
		{client("certificate subject.common_name “backup”"), "option certificate has '“backup”' with the character “ (U+201C) in it"},
		{client("certificate fingerprint SHA1 Fingerprint=AB:CD"), "as 'openssl x509 -noout -fingerprint -sha256 -in FILE' prints it"},
		{client("certificate serial xyz"), "has the certificate serial 'xyz'; write a decimal number, or the whole output of 'openssl x509 -noout -serial', including serial="},
		{client("certificate subject \"C = FI, CN = backup\""), "match one attribute instead, such as 'subject.common_name backup'"},
		{"access {\nallow acquire */x\n}", "access allows '*/x'; use * only at the end, to match a prefix"},
		{"access {\nallow acquire \"\"\n}", "access allows a key of 0 bytes; the length must be 1 to 1024"},
		{"access {\nforbid acquire *\n}", "option access has no option 'forbid'; write one of allow, deny, limit, client, quota, operator"},
		{"access {\nclient {\nallow acquire *\n}\n}", "option client has no name; add one, such as 'client backup { … }'"},
		{client("name x"), "option client 'backup' has no option 'name'; write one of certificate, token_sha256, allow, deny, limit, max_keys, max_waiters, max_connections, max_lease"},
		{client("certificate backup.example.com"), "option certificate has 1 values; write a field and its value, such as 'certificate san.dns_names backup.example.com'"},
		{client("certificate common_name x"), "access client 'backup' has the unknown certificate field 'common_name'; use one such as subject.common_name"},
		{client("certificate subject.common_name \"\""), "has the certificate field subject.common_name without a value"},
		{client("certificate fingerprint abc"), "has the certificate fingerprint 'abc'; write a SHA-256, 64 hexadecimal digits"},
		{client("token_sha256 " + accessToken), "access client 'backup' has a token_sha256 that is not a SHA-256 hash; write 64 hexadecimal digits, as 'caddylock access-token' prints them beside a token"},
		{client("token_sha256 {env.LOCK_TEST_EMPTY}"), "token_sha256 has {env.LOCK_TEST_EMPTY}, which is empty"},
		{"access {\nallow query *\nclient x {\n" + known + "}\nclient x {\n" + known + "}\n}", "access has the client 'x' twice; merge the two blocks"},
		{"access {\nclient \"two words\" {\n" + known + "}\n}", "access client 'two words' has an invalid name; use 1 to 64 visible ASCII characters without spaces"},
		{"access {\nclient büro {\n" + known + "}\n}", "access client 'büro' has an invalid name; use 1 to 64 visible ASCII characters"},
	} {
		err := validateCaddyfile(appConfig(c.options))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), accessToken) {
			t.Errorf("%s\nerror: %v\nwant:  %s", c.options, err, c.want)
		}
	}
}

func TestRuleKeySyntax(t *testing.T) {
	t.Setenv("LOCK_TEST_PREFIX", "acme/\n")
	for text, want := range map[string]access.Grant{
		"backup/*": {Key: "backup/", Prefix: true}, `"backup/a,b"`: {Key: "backup/a,b"}, "`“x”`": {Key: "“x”"}, "o'brien/x": {Key: "o'brien/x"}, "日本/*": {Key: "日本/", Prefix: true},
		"{env.LOCK_TEST_PREFIX}*": {Key: "acme/", Prefix: true}, "x/{env.LOCK_TEST_PREFIX}y": {Key: "x/acme/y"},
		"{user1000}.following": {Key: "{user1000}.following"}, `"release"`: {Key: "release"},
	} {
		want.Right = access.Acquire
		grants, err := adaptApp(t, "access {\nallow acquire "+text+"\n}").Access.Allow.grants(caddy.NewReplacer())
		if err != nil || len(grants) != 1 || grants[0] != want {
			t.Errorf("%s: %+v (%v), want %+v", text, grants, err, want)
		}
	}
}

func TestTokenHashFormats(t *testing.T) {
	t.Parallel()
	hash := hashOf([]byte(accessToken))
	for _, text := range []string{
		hash, strings.ToUpper(hash), hash + "\r\n", " " + hash, "token_sha256 " + hash + "\n", "LOCK_ACCESS_TOKEN=" + accessToken + "\ntoken_sha256 " + hash + "\n",
		hash + "  -\n", "SHA2-256(stdin)= " + hash, "“" + hash + "”", hash + ",",
	} {
		if got, end, err := parseTokenHash(caddy.NewReplacer(), text); err != nil || !end.IsZero() || got != sha256.Sum256([]byte(accessToken)) {
			t.Errorf("%q: %x (%v)", text, got, err)
		}
	}
}

func TestAccessRulesApplyToAllListeners(t *testing.T) {
	addrs := []string{ports.Free(t), ports.Free(t)}
	another := "layer4 {\n" + addrs[1] + " {\nroute {\nlock\n}\n}\n"
	run(t, strings.Replace(plainConfig(addrs[0], "access {\nallow query *\n}"), "layer4 {", another, 1))
	for _, addr := range addrs {
		nodetest.Dial(t, addr).Expect("A 30 try k", "E A denied k")
	}
}

// Caddy expands {$VAR} before the plugin sees it, so the plugin cannot reject an empty one. The
// documentation warns about this.
func TestEmptyCaddyfileVariableWidensRule(t *testing.T) {
	t.Setenv("LOCK_TEST_EMPTY", "")
	grants, err := adaptApp(t, "access {\nallow acquire {$LOCK_TEST_EMPTY}*\n}").Access.Allow.grants(caddy.NewReplacer())
	if want := (access.Grant{Right: access.Acquire, Prefix: true}); err != nil || len(grants) != 1 || grants[0] != want {
		t.Errorf("got %+v (%v), want %+v", grants, err, want)
	}
}

func TestUntrustedCAIsRejectedAfterMaxConnectionAge(t *testing.T) {
	m := newMutualTLS(t)
	config := func() string {
		text := configFile(t, "../packaging/caddyfiles/mtls.caddyfile", m.replacements...)
		return strings.Replace(text, "{\n", "{\nadmin off\nlock {\nmax_connection_age 1s\n}\n", 1)
	}
	run(t, config())
	cert := m.clients.issue("client")
	s := m.connect(cert)
	s.Acquire("3600", "k")
	m.replacements[len(m.replacements)-1] = newAuthority(t).certFile()
	mustLoad(t, config())
	for err := error(nil); err == nil; {
		_, err = s.TryReceive()
	}
	if conn, err := nodetest.TryDialTLS(m.addr, &tls.Config{RootCAs: m.servers.pool(), ServerName: serverName, Certificates: []tls.Certificate{cert}}); err == nil {
		_ = conn.Close()
		t.Error("the client reconnected with a certificate from the untrusted CA")
	}
}

// A template leaves null where its variable is missing.
func TestNullInPlaceOfAccessRulesIsRejected(t *testing.T) {
	for options, rejected := range map[string]bool{
		`{"access": null}`: true, `{"Access":  null }`: true, `{"access": {}}`: false, `{}`: false, `{"max_keys": null}`: false,
	} {
		err := new(App).UnmarshalJSON([]byte(options))
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "access is null") {
			t.Errorf("%s: got %v, want an error: %t", options, err, rejected)
		}
	}
}
