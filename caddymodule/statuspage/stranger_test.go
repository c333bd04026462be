package statuspage

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/ports"
)

// publicSite is like siteWith, but the site answers under every name, and a client holds the key b/concealed.
func publicSite(t *testing.T, rules, directives string) (url string) {
	t.Helper()
	addr := ports.Free(t)
	locks, _ := siteWith(t, rules, "}\nhttp://"+strings.TrimPrefix(addr, "127.0.0.1")+" {\nbind 127.0.0.1\n"+directives)
	hold(t, locks, "b/concealed")
	return "http://" + addr
}

// visit hands a request from this machine to the site's server, after change has altered it.
func visit(t *testing.T, url string, change func(*http.Request)) *httptest.ResponseRecorder {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, url, nil)
	server := serverAt(t, r.Host)
	r.RemoteAddr = "127.0.0.1:50000"
	change(r)
	server.ServeHTTP(w, r)
	return w
}

func fromAfar(r *http.Request) { r.RemoteAddr = "192.0.2.1:50000" }

func withCertificate(verified bool) func(*http.Request) {
	return func(r *http.Request) {
		fromAfar(r)
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: "anna"}, NotAfter: time.Now().Add(time.Hour)}}}
		if verified {
			r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
		}
	}
}

func wantAdmitted(t *testing.T, who string, w *httptest.ResponseRecorder, admitted bool) {
	t.Helper()
	body := w.Body.String()
	refused := w.Code == http.StatusForbidden && strings.Contains(body, "add this block to access") && !strings.Contains(body, "localhost")
	if strings.Contains(body, "b/concealed") != admitted || refused == admitted {
		t.Errorf("%s got %d %s, want the keys (%t) or else 403 with the remedy", who, w.Code, body, admitted)
	}
}

func TestBesideAccessRulesABarePageAdmitsNoStranger(t *testing.T) {
	url := publicSite(t, teamRules, "lock_status")

	// A proxy on the node's machine can make any request look like the first four.
	for who, change := range map[string]func(*http.Request){
		"a visitor of 127.0.0.1":      func(*http.Request) {},
		"a visitor of localhost":      func(r *http.Request) { r.Host, r.RemoteAddr = "localhost:8080", "[::1]:50000" },
		"a visitor of [::1]":          func(r *http.Request) { r.Host, r.RemoteAddr = "[::1]", "[::1]:50000" },
		"a Unix socket":               func(r *http.Request) { r.Host, r.RemoteAddr = "localhost", "@" },
		"another machine":             fromAfar,
		"a verified certificate":      withCertificate(true),
		"a self-made certificate":     withCertificate(false),
		"a login that nothing checks": func(r *http.Request) { r.SetBasicAuth("ops", "night") },
	} {
		wantAdmitted(t, who, visit(t, url+"/keys", change), false)
	}
	for _, path := range []string{"/", "/status", "/keys/b/concealed", "/history", "/denials", "/pools", "/events"} {
		wantAdmitted(t, "a stranger at "+path, visit(t, url+path, fromAfar), false)
	}
}

func TestStrangerIsAdmittedOnlyIfTheRulesHideNoKeyFromIt(t *testing.T) {
	for rules, admitted := range map[string]bool{
		"": true,
		"access {\nallow acquire *\nallow query *\n}":                       true,
		"access {\nallow acquire *\n}":                                      false,
		"access {\nallow acquire *\nallow query *\ndeny query payroll/*\n}": false,
	} {
		t.Run(rules, func(t *testing.T) {
			wantAdmitted(t, "a stranger", visit(t, publicSite(t, rules, "lock_status")+"/keys", fromAfar), admitted)
		})
	}
}

func TestLoginThatNoOperatorHasIsNotAdmitted(t *testing.T) {
	signOn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	defer signOn.Close()
	for name, login := range map[string]string{"basic_auth": logins, "forward_auth": "forward_auth " + signOn.URL + " {\nuri /\n}\n"} {
		t.Run(name, func(t *testing.T) {
			w := visit(t, publicSite(t, teamRules, login+"lock_status")+"/keys", func(r *http.Request) {
				fromAfar(r)
				r.SetBasicAuth("ops", "night")
			})
			wantAdmitted(t, "a login", w, false)
		})
	}
}

func TestWithoutOperatorsVisitorsOnlyLook(t *testing.T) {
	const page = "lock_status {\nforce_release\nhandoff\n}\n"
	locks, url := siteWith(t, "access {\nallow acquire *\nallow query *\n}", "handle_path /ops/* {\n"+logins+page+"}\n"+page)
	lock := hold(t, locks, "deploy")

	for path, method := range map[string]string{
		forceReleasePath("deploy", lock): "DELETE", "/keys/deploy?through=18446744073709551615": "DELETE",
		"/keys/deploy?waiter=0123456789ab": "DELETE", "/handoff": "POST", "/drain": "POST", "/recover": "POST",
	} {
		if resp, body := request(t, method, url+path); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "neither a login name") {
			t.Errorf("%s: got %d %s, want 403 for lack of a login", path, resp.StatusCode, body)
		}
	}
	for path, want := range map[string]string{
		"/": "<html", "/keys/deploy": `"may_force_release":false`, "/status": `"sees_all":true`, "/history": "records",
	} {
		if resp, body := request(t, http.MethodGet, url+path); resp.StatusCode != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: got %d %s, want %s", path, resp.StatusCode, body, want)
		}
	}

	if status, body := (session{t, url + "/ops", "ops"}).request(http.MethodDelete, forceReleasePath("deploy", lock)); status != http.StatusForbidden {
		t.Errorf("a login got %d %s, want 403", status, body)
	}
}

func TestDeletingTheLastOperatorAdmitsNoStranger(t *testing.T) {
	addr := ports.Free(t)
	site := "http://" + addr + " {\nbind 127.0.0.1\nlock_status\n"
	locks, _ := siteWith(t, operatorRules, "}\n"+site)
	hold(t, locks, "b/concealed")

	json, err := adapt("{\nadmin off\nlock {\n" + teamRules + "\n}\nlayer4 {\n" + locks + " {\nroute {\nlock\n}\n}\n}\n}\n" + site + "}")
	if err == nil {
		err = caddy.Load(json, true)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantAdmitted(t, "a stranger", visit(t, "http://"+addr+"/keys", fromAfar), false)
}
