package statuspage

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testca"
)

// Taking access away never widens what a visitor may do. These are the only exceptions:
//
//   - Deleting a deny, the line admit, or all rules. Each of them restricts.
//   - Deleting the last operator, if anonymous clients may query all keys. Every visitor may then look.
//   - A visitor has two credentials, or one that two blocks name. The deletion of one leaves it the rights of the other.

// removable is what an administrator can take away, by its placeholder in narrowedConfig.
var removable = []struct{ name, text string }{
	{"<backup's line>", "certificate san.dns_names backup"},
	{"<anna's block>", "operator anna {\ncertificate san.dns_names anna\nallow force_release *\nallow handoff\n}"},
	{"<ben's block>", "operator ben {\n<ben's line>\nallow force_release b/*\n}"},
	{"<ben's line>", "user ben"},
	{"<the login>", "@login header Authorization *\n" + strings.Replace(logins, "basic_auth", "basic_auth @login", 1)},
}

const narrowedConfig = `{
	admin off
	auto_https off
	lock {
		crl_file <dir>/crl.pem
		access {
			<shared rules>
			client backup {
				<backup's line>
				allow query backup/*
			}
			<anna's block>
			<ben's block>
		}
	}
	layer4 {
		<locks> {
			route {
				lock
			}
		}
	}
}
http://<page> {
	bind 127.0.0.1
	@signedOn header X-Session *
	forward_auth @signedOn <sign-on> {
		uri /
	}
	<the login>
	lock_status {
		<admit>
		force_release
		handoff
	}
}
# The page has a CA of its own. No lock listener trusts it.
https://<secure> {
	bind 127.0.0.1
	tls <dir>/site.pem <dir>/site-key.pem {
		client_auth {
			trust_pool file <dir>/ca.pem
		}
	}
	lock_status
}`

// probes are requests that change nothing, even if they are allowed.
var probes = []string{
	"GET /", "GET /keys", "GET /keys/backup/free", "GET /keys/b/free", "GET /keys/c/free", "GET /denials",
	"DELETE /keys/b/free?token=1", "DELETE /keys/c/free?token=1", "POST /handoff",
}

// rightsOf returns the probes that the page does not deny.
func rightsOf(t *testing.T, page string, visitor func(*http.Request)) (allowed []string) {
	t.Helper()
	for _, probe := range probes {
		method, path, _ := strings.Cut(probe, " ")
		w := visit(t, "http://"+page+path, func(r *http.Request) {
			visitor(r)
			r.Method = method
		})
		if w.Code != http.StatusForbidden && w.Code != http.StatusUnauthorized {
			allowed = append(allowed, probe)
		}
	}
	return allowed
}

// presenting gives a request a certificate that the site has verified ten minutes ago.
func presenting(t *testing.T, ca *testca.CA, cert tls.Certificate) func(*http.Request) {
	t.Helper()
	chains, err := cert.Leaf.Verify(x509.VerifyOptions{Roots: testca.Pool(ca), CurrentTime: time.Now().Add(-10 * time.Minute)})
	must(t, err)
	return func(r *http.Request) {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chains[0][:1], VerifiedChains: chains}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, config string) {
	t.Helper()
	json, err := adapt(config)
	if err == nil {
		err = caddy.Load(json, true)
	}
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
}

// withoutParts returns the configuration without the parts of removable whose bits are set.
func withoutParts(config string, removed int) string {
	for i, part := range removable {
		if removed&(1<<i) != 0 {
			part.text = ""
		}
		config = strings.Replace(config, part.name, part.text, 1)
	}
	return config
}

func TestTakingAccessAwayNeverWidensIt(t *testing.T) {
	locks, _ := site(t, "lock_status")
	signOn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	defer signOn.Close()

	ca, dir, page := testca.New(), t.TempDir(), ports.Free(t)
	visitors := map[string]func(*http.Request){
		"a stranger":         func(*http.Request) {},
		"ben":                func(r *http.Request) { r.SetBasicAuth("ben", "night") },
		"an unlisted login":  func(r *http.Request) { r.SetBasicAuth("ops", "night") },
		"a nameless sign-on": func(r *http.Request) { r.Header.Set("X-Session", "1") },
		"a node":             presenting(t, ca, ca.Issue("node")),
	}
	var revoked []tls.Certificate
	for _, name := range []string{"backup", "anna"} {
		revoked = append(revoked, ca.Issue(name))
		visitors[name] = presenting(t, ca, ca.Issue(name))
		visitors["revoked "+name] = presenting(t, ca, revoked[len(revoked)-1])
		visitors["expired "+name] = presenting(t, ca, ca.Expired().Issue(name))
	}
	must(t, os.WriteFile(filepath.Join(dir, "crl.pem"), ca.Revoke(revoked...), 0o600))
	must(t, testca.WriteRoots(filepath.Join(dir, "ca.pem"), ca))
	must(t, ca.IssueFiles("127.0.0.1", filepath.Join(dir, "site.pem"), filepath.Join(dir, "site-key.pem")))

	const everyoneLooks, bothOperators = "allow query *", 0b110
	looks := probes[:6]
	for _, c := range []struct{ shared, admit string }{{"allow acquire *", ""}, {everyoneLooks, ""}, {"allow acquire *", "admit operators clients"}} {
		config := strings.NewReplacer("<dir>", dir, "<locks>", locks, "<page>", page, "<secure>", ports.Free(t), "<sign-on>", signOn.URL,
			"<shared rules>", c.shared, "<admit>", c.admit).Replace(narrowedConfig)

		rights := make([]map[string][]string, 1<<len(removable))
		for removed := range rights {
			load(t, withoutParts(config, removed))
			rights[removed] = make(map[string][]string)
			var ofEveryone []string
			if c.shared == everyoneLooks && removed&bothOperators == bothOperators {
				ofEveryone = looks
			}

			for name, visitor := range visitors {
				got := rightsOf(t, page, visitor)
				rights[removed][name] = got
				wantWithin := func(act string, before []string) {
					if slices.ContainsFunc(got, func(probe string) bool { return !slices.Contains(slices.Concat(before, ofEveryone), probe) }) {
						t.Fatalf("%s: %s may %q, and before only %q, in\n%s", act, name, got, before, withoutParts(config, removed))
					}
				}

				for i, part := range removable {
					if removed&(1<<i) != 0 {
						wantWithin("without "+part.name, rights[removed&^(1<<i)][name])
					}
				}
				if !slices.Contains([]string{"backup", "anna", "ben"}, name) {
					wantWithin("without a valid credential that the rules name", nil)
				}
			}
			if got := rights[removed]["a stranger"]; !slices.Equal(got, ofEveryone) {
				t.Fatalf("a stranger may %q, want %q, in\n%s", got, ofEveryone, withoutParts(config, removed))
			}
		}

		wantOfBackup := 0
		if c.admit != "" {
			wantOfBackup = 3
		}
		for name, want := range map[string]int{"anna": len(probes), "ben": 4, "backup": wantOfBackup} {
			if got := rights[0][name]; len(got) != want {
				t.Errorf("%+v: %s may %q, want %d of the probes", c, name, got, want)
			}
		}
	}
}

// blocksIn returns the blocks that a refusal prints for the site and for access.
func blocksIn(refusal string) (login, operator string) {
	between := func(start string) string {
		_, rest, found := strings.Cut(refusal, "\n"+start)
		body, _, _ := strings.Cut(rest, "\n}\n")
		if !found {
			return ""
		}
		return start + body + "\n}\n"
	}
	return between("basic_auth {"), between("operator ")
}

func TestRefusalPrintsTheBlocksThatAdmitTheVisitor(t *testing.T) {
	locks, _ := site(t, "lock_status")
	ca, page := testca.New(), ports.Free(t)
	const hostile = "x\" {$HOME} {env.HOME}, }"
	t.Setenv("OPERATOR_LOGIN", hostile)
	const names = "vars user {header.X-User}\nmap {vars.user} {http.auth.user.id} {\ndefault {vars.user}\n}\n"
	start := func(login, operator string) {
		load(t, fmt.Sprintf("{\nadmin off\nlock {\naccess {\nallow acquire *\noperator anna {\nuser ops\n}\n%s}\n}\nlayer4 {\n%s {\nroute {\nlock\n}\n}\n}\n}\n"+
			"http://%s {\nbind 127.0.0.1\n%slock_status\n}", operator, locks, page, login))
	}

	visitors := map[string]func(*http.Request){
		"a certificate": presenting(t, ca, ca.Issue("node")),
		"no name":       func(r *http.Request) { r.SetBasicAuth("ops-2", "night") },
	}
	for _, login := range []string{"ben", "b", "anna", "ben@example.com", "Zoë Müller", `CORP\ben`, "auth0|5f7c", hostile} {
		visitors[login] = func(r *http.Request) { r.Header.Set("X-User", login) }
	}
	for name, visitor := range visitors {
		start(names, "")
		refusal := visit(t, "http://"+page+"/", visitor)
		login, operator := blocksIn(refusal.Body.String())
		if refusal.Code != http.StatusForbidden || operator == "" || (login != "") != (name == "no name") {
			t.Fatalf("%s got %d %s, want 403 with the blocks", name, refusal.Code, refusal.Body)
		}

		if login == "" {
			login = names
		}
		start(strings.Replace(login, "HASH", "$2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu", 1), operator)
		if w := visit(t, "http://"+page+"/keys/free", visitor); w.Code != http.StatusNotFound {
			t.Errorf("%s got %d %s, after following\n%s", name, w.Code, w.Body, refusal.Body)
		}
	}
}
