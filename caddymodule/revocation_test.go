package caddymodule

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// revoke returns a PEM revocation list of certs.
func (a *authority) revoke(certs ...tls.Certificate) []byte {
	return a.revokeUntil(time.Now().Add(time.Hour), certs...)
}

func (a *authority) revokeUntil(next time.Time, certs ...tls.Certificate) []byte {
	a.t.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: next}
	for _, cert := range certs {
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		must(a.t, err)
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: leaf.SerialNumber, RevocationTime: time.Now(),
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, a.cert, a.key)
	must(a.t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

// replaceFile replaces a file atomically.
func replaceFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// withCRL returns the Caddyfile at path with a crl_file option added.
func (m *mutualTLS) withCRL(path, lists string) string {
	option, config := "crl_file "+lists+"\n", configFile(m.t, path, m.replacements...)
	if before, after, found := strings.Cut(config, "\tlock {\n"); found {
		config = before + "\tlock {\n" + option + after
	} else {
		config = strings.Replace(config, "{\n", "{\nlock {\n"+option+"}\n", 1)
	}
	return strings.Replace(config, "{\n", "{\nadmin off\n", 1)
}

// Revocation applies with and without access rules, affects open connections, and needs no reload.
func TestRevokedCertificateIsDenied(t *testing.T) {
	t.Setenv("DEPLOY_TOKEN_SHA256", hashOf([]byte(accessToken)))
	for _, path := range []string{"../packaging/caddyfiles/mtls.caddyfile", "../packaging/caddyfiles/access.caddyfile"} {
		t.Run(filepath.Base(path), func(t *testing.T) {
			m := newMutualTLS(t)
			thief, good, early := m.clients.issue("backup.example.com"), m.clients.issue("backup.example.com"), m.clients.issue("backup.example.com")
			lists := filepath.Join(t.TempDir(), "crl.pem")
			replaceFile(t, lists, m.clients.revoke(early))
			run(t, m.withCRL(path, lists))
			m.connect(early).Expect("A 30 try backup/db", "E A cert-revoked backup/db")
			open := m.connect(thief)
			token := open.Acquire("3600", "backup/db")

			replaceFile(t, lists, m.clients.revoke(early, thief))
			poll.UntilNil(t, func() error {
				if got := open.Call("A 0.001 try backup/files"); got != "E A cert-revoked backup/files" {
					return fmt.Errorf("acquire: got %q, want cert-revoked", got)
				}
				return nil
			})
			open.Expect(fmt.Sprintf("R %s backup/db", token), "E R cert-revoked backup/db")
			if _, got := m.hello("H a-client-of-this-test 1 "+accessToken, thief); got != "E H cert-revoked -" {
				t.Errorf("hello: got %q, want cert-revoked", got)
			}
			m.connect(good).Expect("A 30 try backup/db", "T backup/db") // The revoked client's lock lasts until its lease expires.
			m.connect(good).Acquire("30", "backup/files")
		})
	}
}

// An unverified certificate can claim any issuer and serial number.
func TestUnverifiedCertificateIgnoresCRL(t *testing.T) {
	m := newMutualTLS(t)
	cert := m.clients.issue("backup.example.com")
	lists := filepath.Join(t.TempDir(), "crl.pem")
	replaceFile(t, lists, m.clients.revoke(cert))
	other := ports.Free(t)
	unverified := "layer4 {\n" + other + " {\nroute {\ntls {\nconnection_policy {\ndefault_sni " + serverName + "\nclient_auth {\nmode require\n}\n}\n}\nlock\n}\n}\n"
	run(t, strings.Replace(m.withCRL("../packaging/caddyfiles/mtls.caddyfile", lists), "layer4 {\n", unverified, 1))
	m.connect(cert).Expect("A 30 try k", "E A cert-revoked k")
	m.addr = other
	m.connect(cert).Acquire("30", "k")
}

func TestCRLFileErrors(t *testing.T) {
	m := newMutualTLS(t)
	dir := t.TempDir()
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		replaceFile(t, path, data)
		return path
	}
	good := write("good.pem", m.clients.revoke())
	for _, c := range []struct{ path, want string }{
		{filepath.Join(dir, "missing.pem"), "missing.pem: " + syscall.ENOENT.Error() + "; name a file that caddy can read"},
		{dir, "which is not a regular file; name the file that holds the list"},
		{good + " " + write("empty.pem", nil), "empty.pem, which has no certificate revocation list; provide one in PEM or DER, for example from 'openssl ca -gencrl'"},
		{m.clients.certFile(), "which has no certificate revocation list"},
		{write("strange.pem", newAuthority(t).revoke()), "strange.pem, whose list from 'CN=Test CA' is not signed by an authority in the trust_pool of a lock listener or a site"},
		{"{env.NO_SUCH_FILE}", "crl_file has {env.NO_SUCH_FILE}, which is empty"},
	} {
		err := load(m.withCRL("../packaging/caddyfiles/mtls.caddyfile", c.path))
		if err == nil || !strings.Contains(err.Error(), "crl_file") || !strings.Contains(err.Error(), c.want) {
			t.Errorf("crl_file %s: got\n%v, want\n%s", c.path, err, c.want)
		}
	}
	err := load(plainConfig(ports.Free(t), "crl_file "+good))
	if err == nil || !strings.Contains(err.Error(), "no lock listener or site verifies client certificates; add client_auth with a trust_pool") {
		t.Errorf("crl_file without client_auth: got %v, want advice to add it", err)
	}
}

// loadCRLs reads the files. logged returns the events logged since its last call.
func loadCRLs(t *testing.T, ca *authority, paths ...string) (r *revocations, logged func() []string) {
	t.Helper()
	r, err := readRevocations(caddy.NewReplacer(), paths)
	must(t, err)
	core, logs := observer.New(zap.InfoLevel)
	r.log, r.trusted = zap.New(core), []*x509.CertPool{ca.pool()}
	return r, func() (events []string) {
		for _, entry := range logs.TakeAll() {
			events = append(events, entry.ContextMap()["event"].(string))
		}
		return events
	}
}

// A partly written or wrong file must not readmit a revoked client.
func TestCorruptCRLKeepsPreviousList(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	path := filepath.Join(t.TempDir(), "crl.pem")
	revoked := ca.issue("x.example.com")
	one, two := ca.revoke(revoked), ca.revoke(revoked, ca.issue("y.example.com"))
	replaceFile(t, path, one)
	r, logged := loadCRLs(t, ca, path)
	expect := func(what string, reloaded *revocation.Lists, want bool, events ...string) {
		t.Helper()
		if got := logged(); (reloaded != nil) != want || fmt.Sprint(got) != fmt.Sprint(events) {
			t.Errorf("%s: got reloaded = %t and events %q, want %t and %q", what, reloaded != nil, got, want, events)
		}
	}
	expect("nothing has changed", r.reload(), false)
	for what, damage := range map[string]func(){
		"half a list":       func() { replaceFile(t, path, two[:len(two)/2]) },
		"no file":           func() { _ = os.Remove(path) },
		"another CA's list": func() { replaceFile(t, path, newAuthority(t).revoke()) },
	} {
		damage()
		expect(what+", which is perhaps being written", r.reload(), false)
		expect(what, r.reload(), false, "crl-not-read")
		expect(what+" still", r.reload(), false)
		if lists, err := r.lists(); err != nil || !strings.HasPrefix(lists.Digest(), "1 revoked") {
			t.Errorf("%s: got %s (%v), want 1 revoked", what, lists.Digest(), err)
		}
		replaceFile(t, path, one)
		expect("the list again", r.reload(), true, "crl-read")
	}
	if err := os.WriteFile(path, two, 0o600); err != nil { // as cp does
		t.Fatal(err)
	}
	expect("a new list", r.reload(), true, "crl-read")
	if lists, _ := r.lists(); !strings.HasPrefix(lists.Digest(), "2 revoked") {
		t.Errorf("got %s, want 2 revoked", lists.Digest())
	}
}

func TestCorruptCRLDoesNotBlockOtherFiles(t *testing.T) {
	t.Parallel()
	ca, dir := newAuthority(t), t.TempDir()
	paths := []string{dir + "/a.pem", dir + "/b.pem", dir + "/c.pem"}
	for _, path := range paths {
		replaceFile(t, path, ca.revoke())
	}
	r, _ := loadCRLs(t, ca, paths...)
	replaceFile(t, paths[0], ca.revoke(ca.issue("x.example.com")))
	replaceFile(t, paths[1], []byte("damaged"))
	replaceFile(t, paths[2], ca.revoke(ca.issue("y.example.com")))
	if got := r.reload().Digest(); !strings.HasPrefix(got, "2 revoked") {
		t.Errorf("the lists have %s, want 2 revoked", got)
	}
}

func TestEveryCRLChangeIsApplied(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ca, path := newAuthority(t), filepath.Join(t.TempDir(), "crl.pem")
		replaceFile(t, path, ca.revoke())
		r, _ := loadCRLs(t, ca, path)
		lists, err := r.lists()
		must(t, err)
		applied := make(chan string, 1)
		go r.watch(t.Context(), lists, func(l *revocation.Lists) { applied <- l.Digest() })
		var revoked []tls.Certificate
		for range 3 {
			revoked = append(revoked, ca.issue("x.example.com"))
			replaceFile(t, path, ca.revoke(revoked...))
			select {
			case got := <-applied:
				if !strings.HasPrefix(got, fmt.Sprint(len(revoked), " revoked")) {
					t.Errorf("the lists have %s, want %d revoked", got, len(revoked))
				}
			case <-time.After(2 * crlInterval):
				t.Fatalf("change %d was not applied", len(revoked))
			}
		}
	})
}

// An operator replaces a list and reloads. The old configuration may be reading the list while
// Caddy cleans it up.
func TestCRLReadDuringCleanupIsIgnored(t *testing.T) {
	freshDirs(t)
	ca, path := newAuthority(t), filepath.Join(t.TempDir(), "crl.pem")
	replaceFile(t, path, ca.revoke())
	changed := ca.revoke(ca.issue("x.example.com"))
	h := acquireHost()
	old := newApp(t, h)
	old.crls, _ = loadCRLs(t, ca, path)
	current := newApp(t, acquireHost())
	defer releaseHost()
	must(t, h.add(current))
	bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		log, unblock := blockedLog()
		old.ctx, old.settings.log = caddy.Context{Context: ctx}, log
		watch, err := old.prepareCRLs()
		must(t, err)
		watch()
		replaceFile(t, path, changed)
		time.Sleep(2 * crlInterval) // The watcher has read the list, and waits for the log.
		cancel()
		must(t, old.Cleanup())
		unblock()
	})
	if lists := h.node.Load().Options().Revoked; lists != nil {
		t.Errorf("the node uses the old configuration's lists: %s", lists.Digest())
	}
	must(t, h.remove(current))
}

func TestOverdueCRLIsLoggedOnce(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	path := filepath.Join(t.TempDir(), "crl.pem")
	replaceFile(t, path, ca.revokeUntil(time.Now().Add(-time.Minute), ca.issue("x.example.com")))
	r, logged := loadCRLs(t, ca, path)
	lists, err := r.lists()
	must(t, err)
	r.warnOfOverdue(lists)
	r.warnOfOverdue(lists)
	if got := logged(); len(got) != 1 || got[0] != "crl-overdue" {
		t.Errorf("got events %q, want one crl-overdue", got)
	}
}

func TestDocumentedOpenSSLCommandsRevoke(t *testing.T) {
	platform.SkipOnWindows(t, "runs a shell script")
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	var blocks []string
	for _, match := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(readFile(t, "../docs/operate/tls.md"), -1) {
		blocks = append(blocks, match[1])
	}
	i := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "-gencrl") })
	if i < 1 {
		t.Fatal("docs/operate/tls.md lacks a block with crl.cnf followed by one with the openssl commands")
	}
	config, commands := blocks[i-1], blocks[i]

	m := newMutualTLS(t)
	dir := t.TempDir()
	stolen := m.clients.issue("backup.example.com")
	for name, cert := range map[string]tls.Certificate{
		"clients-ca": {Certificate: [][]byte{m.clients.cert.Raw}, PrivateKey: m.clients.key}, "backup": stolen,
	} {
		certFile, keyFile := m.clients.files(cert)
		must(t, os.Rename(certFile, filepath.Join(dir, name+".pem")))
		must(t, os.Rename(keyFile, filepath.Join(dir, name+"-key.pem")))
	}
	must(t, os.WriteFile(filepath.Join(dir, "crl.cnf"), []byte(config+"\n"), 0o600))
	shell := exec.Command("sh", "-ec", commands)
	shell.Dir = dir
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, commands)
	}
	run(t, m.withCRL("../packaging/caddyfiles/mtls.caddyfile", filepath.Join(dir, "clients-crl.pem")))
	m.connect(stolen).Expect("A 30 try k", "E A cert-revoked k")
	m.connect(m.clients.issue("backup.example.com")).Acquire("30", "k")
}
