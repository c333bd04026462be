package statuspage

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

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
	app, err := caddy.ActiveContext().App("http")
	if err != nil {
		t.Fatal(err)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, url, nil)
	for _, server := range app.(*caddyhttp.App).Servers {
		if server.Listen[0] == r.Host {
			r.RemoteAddr = "127.0.0.1:50000"
			change(r)
			server.ServeHTTP(w, r)
			return w
		}
	}
	t.Fatalf("no server listens for %s", url)
	return nil
}

func fromAfar(r *http.Request) { r.RemoteAddr = "192.0.2.1:50000" }

func withHeader(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func withCertificate(verified bool) func(*http.Request) {
	return func(r *http.Request) {
		fromAfar(r)
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: "anna"}}}}
		if verified {
			r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
		}
	}
}

func wantAdmitted(t *testing.T, who string, w *httptest.ResponseRecorder, admitted bool) {
	t.Helper()
	body := w.Body.String()
	refused := w.Code == http.StatusForbidden && strings.Contains(body, "basic_auth") && strings.Contains(body, "admit clients")
	if strings.Contains(body, "b/concealed") != admitted || refused == admitted {
		t.Errorf("%s got %d %s, want the keys (%t) or else 403 with the remedy", who, w.Code, body, admitted)
	}
}

func TestBesideAccessRulesABarePageAdmitsNoStranger(t *testing.T) {
	url := publicSite(t, teamRules, "lock_status")
	for who, c := range map[string]struct {
		change   func(*http.Request)
		admitted bool
	}{
		"a local visitor":        {func(*http.Request) {}, true},
		"a visitor of localhost": {func(r *http.Request) { r.Host, r.RemoteAddr = "localhost:8080", "[::1]:50000" }, true},
		"a visitor of [::1]":     {func(r *http.Request) { r.Host, r.RemoteAddr = "[::1]", "[::1]:50000" }, true},
		"a Unix socket":          {func(r *http.Request) { r.Host, r.RemoteAddr = "localhost", "@" }, true},
		"a verified certificate": {withCertificate(true), true},

		"a stranger":                   {fromAfar, false},
		"a self-made certificate":      {withCertificate(false), false},
		"a login that nothing checks":  {func(r *http.Request) { fromAfar(r); r.SetBasicAuth("ops", "night") }, false},
		"a proxy with X-Forwarded-For": {withHeader("X-Forwarded-For", "127.0.0.1"), false},
		"a proxy with Forwarded":       {withHeader("Forwarded", "for=192.0.2.1"), false},
		"a proxy with X-Real-IP":       {withHeader("X-Real-IP", "192.0.2.1"), false},
		"a proxy with Via":             {withHeader("Via", "1.1 proxy"), false},
		"a proxy that keeps the name":  {func(r *http.Request) { r.Host = "locks.example.com" }, false},
		"a proxy with HTTP/1.0":        {func(r *http.Request) { r.Proto, r.ProtoMinor = "HTTP/1.0", 0 }, false},
	} {
		wantAdmitted(t, who, visit(t, url+"/keys", c.change), c.admitted)
	}
	for _, path := range []string{"/", "/status", "/keys/b/concealed", "/history", "/denials", "/pools"} {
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

func TestVisitorThatPassedALoginIsNoStranger(t *testing.T) {
	signOn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	defer signOn.Close()
	for name, login := range map[string]string{"basic_auth": logins, "forward_auth": "forward_auth " + signOn.URL + " {\nuri /\n}\n"} {
		t.Run(name, func(t *testing.T) {
			w := visit(t, publicSite(t, teamRules, login+"lock_status")+"/keys", func(r *http.Request) {
				fromAfar(r)
				r.SetBasicAuth("ops", "night")
			})
			wantAdmitted(t, "a login", w, true)
		})
	}
}

func TestRequestThroughALocalProxyIsNoLocalVisitor(t *testing.T) {
	url := publicSite(t, teamRules, "handle_path /outer/* {\nreverse_proxy {http.request.hostport}\n}\nlock_status")
	for path, want := range map[string]int{"/keys": http.StatusOK, "/outer/keys": http.StatusForbidden} {
		if resp, body := request(t, http.MethodGet, url+path); resp.StatusCode != want {
			t.Errorf("%s: got %d %s, want %d", path, resp.StatusCode, body, want)
		}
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
