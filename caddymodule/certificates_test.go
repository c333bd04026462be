package caddymodule

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// securedConfig is plainConfig with TLS, and with a connection policy's options.
func securedConfig(addr, lockOptions, policy string) string {
	return strings.Replace(plainConfig(addr, lockOptions, "auto_https off"), "route {", "route {\ntls {\nconnection_policy {\n"+policy+"\n}\n}", 1)
}

// pair writes a certificate and its key, and returns them as two values of an option.
func (a *authority) pair(cert tls.Certificate) string {
	certFile, keyFile := a.files(cert)
	return certFile + " " + keyFile + "\n"
}

// issueOutdated returns a certificate that expired a minute ago.
func (a *authority) issueOutdated(name string) tls.Certificate {
	key, template := newKey(a.t), certificateTemplate(name)
	template.NotAfter = time.Now().Add(-time.Minute)
	return tls.Certificate{Certificate: [][]byte{a.sign(template, a.cert, key).Raw}, PrivateKey: key}
}

// wantCertificates checks what the running app reports.
func wantCertificates(t *testing.T, want ...[]byte) {
	t.Helper()
	app, err := caddy.ActiveContext().AppIfConfigured("lock")
	must(t, err)
	got := app.(*App).certificates()
	if !slices.EqualFunc(got, want, func(c nodeCertificate, der []byte) bool { return slices.Equal(c.Chain[0].Raw, der) }) {
		t.Errorf("got the certificates %+v, want %d others", got, len(want))
	}
}

func wantServedAt(t *testing.T, addr string, roots *x509.CertPool, want tls.Certificate) {
	t.Helper()
	conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: roots, ServerName: serverName})
	must(t, err)
	if got := conn.ConnectionState().PeerCertificates[0].SerialNumber.String(); got != serialOf(t, want) {
		t.Errorf("%s served the serial number %s, want %s", addr, got, serialOf(t, want))
	}
	must(t, conn.Close())
}

func TestRenewedCertificateIsServedWithoutReload(t *testing.T) {
	ca := newAuthority(t)
	first, second := ca.issue(serverName), ca.issue(serverName)
	cert, key := ca.files(first)
	locks, site := ports.Free(t), ports.Free(t)
	run(t, securedConfig(locks, "certificate "+cert+" "+key, "")+"https://"+portOf(site)+" {\nbind 127.0.0.1\n}")
	wantServed := func(want tls.Certificate) {
		t.Helper()
		wantServedAt(t, locks, ca.pool(), want)
		wantServedAt(t, site, ca.pool(), want)
		wantCertificates(t, want.Certificate[0])
	}
	wantServed(first)

	nextCert, nextKey := ca.files(second)
	must(t, os.Rename(nextCert, cert))
	wantServed(first) // The key does not fit yet.
	must(t, os.Rename(nextKey, key))
	wantServed(second)

	for _, unusable := range []tls.Certificate{ca.issueOutdated(serverName), ca.issue("other.example.com")} {
		nextCert, nextKey = ca.files(unusable)
		must(t, errors.Join(os.Rename(nextCert, cert), os.Rename(nextKey, key)))
		wantServed(second)
	}
}

// The chart has such a listener.
func TestListenerWithAFallbackServesItsNameUnderWildcards(t *testing.T) {
	for policy, wantServed := range map[string]bool{"fallback_sni locks.team.svc": true, "default_sni locks.team.svc": false} {
		t.Run(policy, func(t *testing.T) {
			ca, addr := newAuthority(t), ports.Free(t)
			run(t, securedConfig(addr, "certificate "+ca.pair(ca.issue("node", "*.team.svc", "*.team.svc.cluster.local")), policy))

			for _, name := range []string{"locks.team.svc", "locks.team.svc.cluster.local"} {
				conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: ca.pool(), ServerName: name})
				if (err == nil) != wantServed {
					t.Errorf("%s: got %v, want served: %t", name, err, wantServed)
				}
				if err == nil {
					must(t, conn.Close())
				}
			}
		})
	}
}

func TestWildcardOfTheNodesLoadsWithoutAWarning(t *testing.T) {
	freshDirs(t)
	ca := newAuthority(t)
	cluster := fmt.Sprintf("advertise a.nodes.svc:7301\npeers a.nodes.svc:7301 b.nodes.svc:7301\nsecret %s\npeer_tls {\ntrust_pool file %s\n}\n", secretText, ca.certFile())
	log, err := validateWithLog(t, securedConfig("127.0.0.1:7301", cluster+"certificate "+ca.pair(ca.issue("locks.svc", "*.nodes.svc", "*.nodes", "*.nodes.svc.cluster.local")), "fallback_sni locks.svc"))
	if err != nil || strings.Contains(log, "on-demand") {
		t.Errorf("got %v and\n%s", err, log)
	}
}

func TestWildcardOfTheNodesIsSpelledOutWithAnySearchDomain(t *testing.T) {
	for wildcard, want := range map[string]string{
		"*.nodes":                   "a.nodes b.nodes",
		"*.nodes.svc":               "a.nodes.svc b.nodes.svc",
		"*.nodes.svc.cluster.local": "a.nodes.svc.cluster.local b.nodes.svc.cluster.local",
		"*.nodes.svc2":              "",
		"*.svc":                     "locks.svc",
	} {
		got := spellOut(wildcard, []string{"locks.svc", "a.nodes.svc", "b.nodes.svc"})
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", wildcard, got, want)
		}
	}
}

func TestSiteWithTheNameOfTheCertificateOptionKeepsItsOwn(t *testing.T) {
	for name, c := range map[string]struct {
		autoHTTPS, directive string
		wantOwn              bool
	}{
		"automatic":          {"disable_redirects", "", true},
		"tls internal":       {"disable_redirects", "tls internal", true},
		"without automation": {"off", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			ca := newAuthority(t)
			site := ports.Free(t)
			config := securedConfig(ports.Free(t), "certificate "+ca.pair(ca.issue(serverName)), "")
			// With "auto_https off", skip_install_trust applies only to a CA that is named.
			config = strings.Replace(config, "auto_https off", "local_certs\npki {\nca local\n}\nskip_install_trust\nauto_https "+c.autoHTTPS, 1)
			run(t, config+fmt.Sprintf("https://%s%s {\nbind 127.0.0.1\n%s\n}", serverName, portOf(site), c.directive))

			poll.UntilNil(t, func() error {
				conn, err := tls.Dial("tcp", site, &tls.Config{ServerName: serverName, InsecureSkipVerify: true})
				if err != nil {
					return err
				}
				issuer := conn.ConnectionState().PeerCertificates[0].Issuer.CommonName
				if strings.HasPrefix(issuer, "Caddy") != c.wantOwn {
					t.Errorf("the site's certificate is from %q", issuer)
				}
				return conn.Close()
			})
		})
	}
}

func TestSiteUnderAWildcardOfTheCertificateOptionKeepsItsOwn(t *testing.T) {
	t.Run("beside the Service", func(t *testing.T) { wantOwnCertificateOfSite(t, "team.svc", "locks.team.svc") })
	t.Run("named by fallback_sni", func(t *testing.T) { wantOwnCertificateOfSite(t, "example.com", "app.example.com") })
}

// wantOwnCertificateOfSite runs the site "app" of a domain, beside a lock listener with a wildcard for that domain.
func wantOwnCertificateOfSite(t *testing.T, domain, fallback string) {
	siteName := "app." + domain
	other := newAuthority(t)
	certFile, keyFile := other.files(other.issue(siteName))
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		for _, file := range []string{certFile, keyFile} {
			text, _ := os.ReadFile(file) // The handshake fails without it.
			_, _ = w.Write(text)
		}
	}))
	defer store.Close()

	for name, c := range map[string]struct{ host, directive string }{
		"named":           {siteName, "tls internal"},
		"on_demand":       {"", "tls internal {\non_demand\n}"},
		"get_certificate": {"", "tls {\nget_certificate http " + store.URL + "\n}"},
	} {
		t.Run(name, func(t *testing.T) {
			ca, site := newAuthority(t), ports.Free(t)
			own := ca.issue("locks."+domain, "*."+domain)
			config := securedConfig(ports.Free(t), "certificate "+ca.pair(own), "fallback_sni "+fallback)
			config = strings.Replace(config, "auto_https off", "local_certs\nskip_install_trust\nauto_https disable_redirects", 1)
			run(t, config+fmt.Sprintf("https://%s%s {\nbind 127.0.0.1\n%s\n}", c.host, portOf(site), c.directive))

			poll.UntilNil(t, func() error {
				conn, err := tls.Dial("tcp", site, &tls.Config{ServerName: siteName, InsecureSkipVerify: true})
				if err != nil {
					return err
				}
				if bytes.Equal(conn.ConnectionState().PeerCertificates[0].Raw, own.Certificate[0]) {
					t.Error("the site serves the lock's certificate")
				}
				return conn.Close()
			})
		})
	}
}

func TestNodeKnowsCertificatesOfItsListenersOnly(t *testing.T) {
	ca, clients := newAuthority(t), newAuthority(t)
	own := ca.issue(serverName)
	const site = "https://%s%s {\nbind 127.0.0.1\ntls %s}\n"
	port := portOf(ports.Free(t))
	run(t, securedConfig(ports.Free(t), "", "default_sni "+serverName+"\nclient_auth {\ntrust_pool file "+clients.certFile()+"\n}")+
		fmt.Sprintf(site, serverName, port, ca.pair(own))+fmt.Sprintf(site, "shop.example.com", port, ca.pair(ca.issue("shop.example.com"))))
	wantCertificates(t, own.Certificate[0], clients.cert.Raw)
}

func TestValidateNamesCertificateThatTheNodeWouldReject(t *testing.T) {
	freshDirs(t)
	ca, other := newAuthority(t), newAuthority(t)
	good, foreign := ca.pair(ca.issue(serverName)), other.pair(other.issue(serverName))
	expired := ca.pair(ca.issueOutdated(serverName))
	trust := "trust_pool file " + ca.certFile() + "\n"
	cluster := fmt.Sprintf("advertise %s:7301\npeers %[1]s:7301 b:7301\nsecret %s\n", serverName, secretText)

	for _, c := range []struct{ served, presented, want string }{
		{good, good, ""},
		{ca.pair(ca.issue("*.example.com")), good, ""},
		{good, foreign, "own listener rejects the peer_tls certificate " + strings.Fields(foreign)[0]},
		{good, expired, "has expired"},
		{good, "", "peer_tls has none"},
		{foreign, good, "own peer_tls rejects the listener's certificate " + strings.Fields(foreign)[0]},
		{expired, good, "has expired"},
		{ca.pair(ca.issue("b")), good, "valid for b, not " + serverName},
	} {
		peerTLS := trust
		if c.presented != "" {
			peerTLS += "client_auth " + c.presented
		}
		log, err := validateWithLog(t, securedConfig("127.0.0.1:7301", cluster+"certificate "+c.served+"peer_tls {\n"+peerTLS+"}", "client_auth {\n"+trust+"}"))
		if err != nil || !strings.Contains(log, c.want) || strings.Contains(log, "certificate-rejected") != (c.want != "") {
			t.Errorf("got %v, want %q in\n%s", err, c.want, log)
		}
	}

	log, err := validateWithLog(t, securedConfig("127.0.0.1:7301", "", "")+serverName+" {\ntls "+expired+"}")
	if want := "clients reject the listener's certificate for " + serverName; err != nil || !strings.Contains(log, want) {
		t.Errorf("a single node with a site's certificate: got %v, want %q in\n%s", err, want, log)
	}
}

func TestUnusableCertificateOptionIsAnError(t *testing.T) {
	freshDirs(t)
	ca := newAuthority(t)
	cert, _ := ca.files(ca.issue(serverName))
	_, otherKey := ca.files(ca.issue(serverName))
	for values, want := range map[string]string{
		cert:                               "its key file",
		cert + " missing.pem":              "open missing.pem",
		cert + " " + otherKey:              "does not match",
		ca.pair(ca.issue("*.example.com")): "names no single host",
	} {
		if err := validateCaddyfile(appConfig("certificate " + values)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("certificate %s: got %v, want %q", values, err, want)
		}
	}
}
