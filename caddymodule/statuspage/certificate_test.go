package statuspage

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	// backupRules has a client with a certificate. The %s takes further blocks.
	backupRules = `access {
	allow acquire *
	client backup {
		certificate subject.common_name backup
		allow query backup/*
	}
	%s
}`
	pageWithChanges = "bind 127.0.0.1\nlock_status {\nforce_release\nhandoff\n}\n"
	operatorAdvice  = "add this block to access"
)

// certified gives a request the method, and a verified certificate that is valid for so much longer.
func certified(method, name string, valid time.Duration) func(*http.Request) {
	return func(r *http.Request) {
		chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(valid)}}
		r.Method, r.TLS = method, &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	}
}

func TestAdmittedClientsCertificateHasTheRightsOfThatClient(t *testing.T) {
	locks, url := siteWith(t, fmt.Sprintf(backupRules, ""), strings.Replace(pageWithChanges, "handoff", "handoff\nadmit clients", 1))
	own, other := hold(t, locks, "backup/db"), hold(t, locks, "payroll/run")

	for _, c := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"DELETE", forceReleasePath("payroll/run", other), 403, "client 'backup' may not"},
		{"DELETE", forceReleasePath("backup/db", own), 403, "client 'backup' may not"},
		{"POST", "/handoff", 403, "client 'backup' may not"},
		{"POST", "/drain", 403, "client 'backup' may not"},
		{"POST", "/recover", 403, "client 'backup' may not"},
		{"GET", "/keys/payroll/other", 403, "client 'backup' may not"},
		{"GET", "/denials", 403, "client 'backup' may not"},
		{"GET", "/", 200, "<html"},
		{"GET", "/keys", 200, "backup/db"},
		{"GET", "/status", 200, `"sees_all":false`},
	} {
		w := visit(t, url+c.path, certified(c.method, "backup", time.Hour))
		if body := w.Body.String(); w.Code != c.status || !strings.Contains(body, c.want) || strings.Contains(body, "payroll/run") {
			t.Errorf("got %d %s, want %+v", w.Code, body, c)
		}
	}

	if w := visit(t, url+forceReleasePath("payroll/run", other), certified("DELETE", "anna", time.Hour)); w.Code != http.StatusForbidden {
		t.Errorf("another certificate got %d %s, want 403", w.Code, w.Body)
	}
}

func TestClientsCertificateGainsNoRightsWhenItsCredentialsFail(t *testing.T) {
	url := publicSite(t, fmt.Sprintf(backupRules, ""), "lock_status {\nadmit operators clients\n}")
	for name, change := range map[string]func(*http.Request){
		"the connection has outlasted the certificate": certified("GET", "backup", -time.Hour),
		"an unknown token": func(r *http.Request) {
			certified("GET", "backup", time.Hour)(r)
			r.Header.Set("Authorization", "Bearer unknown")
		},
		"a login that nothing checks": func(r *http.Request) {
			certified("GET", "backup", time.Hour)(r)
			r.SetBasicAuth("ops", "night")
		},
	} {
		if w := visit(t, url+"/keys/b/concealed", change); w.Code != http.StatusForbidden {
			t.Errorf("%s: got %d %s, want 403", name, w.Code, w.Body)
		}
	}
}

func TestOperatorWithAClientsCertificateHasTheRightsOfItsBlock(t *testing.T) {
	for name, c := range map[string]struct{ block, login string }{
		"by its login":       {"operator anna {\nuser ops\nallow force_release *\n}", logins},
		"by its certificate": {block: "operator anna {\ncertificate subject.common_name backup\nallow force_release *\n}"},
	} {
		t.Run(name, func(t *testing.T) {
			locks, url := siteWith(t, fmt.Sprintf(backupRules, c.block), c.login+pageWithChanges)
			w := visit(t, url+forceReleasePath("payroll/run", hold(t, locks, "payroll/run")), func(r *http.Request) {
				certified("DELETE", "backup", time.Hour)(r)
				r.SetBasicAuth("ops", "night")
			})
			if w.Code != http.StatusOK {
				t.Errorf("got %d %s, want the lock released", w.Code, w.Body)
			}
		})
	}
}

// An operator block would not help here, because the page admits no operator.
func TestPageForClientsAdvisesNoOperatorBlock(t *testing.T) {
	url := publicSite(t, fmt.Sprintf(backupRules, ""), "lock_status {\nadmit clients\n}")
	if w := visit(t, url+"/denials", certified("GET", "backup", time.Hour)); w.Code != http.StatusForbidden || strings.Contains(w.Body.String(), operatorAdvice) {
		t.Errorf("got %d %s, want 403 without that advice", w.Code, w.Body)
	}
}

func TestOnlyTheClientThatIsDeniedKeysLosesTheLookOfEveryVisitor(t *testing.T) {
	url := publicSite(t, `access {
		allow acquire *
		allow query *
		client backup {
			certificate subject.common_name backup
			deny query b/*
		}
		client deploy {
			certificate subject.common_name deploy
			deny acquire b/*
		}
	}`, "lock_status")

	for who, valid := range map[string]time.Duration{"backup": time.Hour, "backup after its certificate has expired": -time.Hour} {
		for _, path := range []string{"/", "/keys", "/keys/b/concealed", "/history", "/denials"} {
			w := visit(t, url+path, certified("GET", "backup", valid))
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "admit operators clients") {
				t.Errorf("%s got %d at %s, want 403 with the remedy", who, w.Code, path)
			}
		}
	}
	for who, change := range map[string]func(*http.Request){
		"a stranger": fromAfar, "another client": certified("GET", "deploy", time.Hour), "another certificate": certified("GET", "node", time.Hour),
	} {
		wantAdmitted(t, who, visit(t, url+"/keys", change), true)
	}
}
