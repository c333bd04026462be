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
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/clustertest"
)

// revoke returns a list, in PEM, of the certificates that the authority has revoked.
func (a *authority) revoke(certs ...tls.Certificate) []byte {
	return a.revokeUntil(time.Now().Add(time.Hour), certs...)
}

func (a *authority) revokeUntil(next time.Time, certs ...tls.Certificate) []byte {
	a.t.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: next}
	for _, cert := range certs {
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		if err != nil {
			a.t.Fatal(err)
		}
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: leaf.SerialNumber, RevocationTime: time.Now(),
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, a.cert, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

// replace puts something else in the place of a file, as mv does.
func replace(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// withLists is a configuration file whose lock has the option crl_file.
func (m *mutualTLS) withLists(path, lists string) string {
	option, config := "crl_file "+lists+"\n", configFile(m.t, path, m.replacements...)
	if before, after, found := strings.Cut(config, "\tlock {\n"); found {
		config = before + "\tlock {\n" + option + after
	} else {
		config = strings.Replace(config, "{\n", "{\nlock {\n"+option+"}\n", 1)
	}
	return strings.Replace(config, "{\n", "{\nadmin off\n", 1)
}

// A client with a certificate that was revoked can do nothing, with access rules and without them: also
// on a connection that is open, and without a reload.
func TestARevokedCertificateIsOfNoUse(t *testing.T) {
	t.Setenv("DEPLOY_TOKEN_SHA256", hashOf([]byte(accessToken)))
	for _, path := range []string{"testdata/mtls.caddyfile", "testdata/access.caddyfile"} {
		t.Run(filepath.Base(path), func(t *testing.T) {
			m := newMutualTLS(t)
			thief, good, early := m.clients.issue("backup.example.com"), m.clients.issue("backup.example.com"), m.clients.issue("backup.example.com")
			lists := filepath.Join(t.TempDir(), "crl.pem")
			replace(t, lists, m.clients.revoke(early))
			run(t, m.withLists(path, lists))
			m.speak(early).expect("A 30 try backup/db", "E A cert-revoked backup/db")
			open := m.speak(thief)
			token := open.acquire("backup/db", "3600")

			replace(t, lists, m.clients.revoke(early, thief))
			eventually(t, func() error {
				if got := open.ask("A 0.001 try backup/files"); got != "E A cert-revoked backup/files" {
					return fmt.Errorf("a client whose certificate was revoked is answered by %q", got)
				}
				return nil
			})
			open.expect(fmt.Sprintf("R %d backup/db", token), "E R cert-revoked backup/db")
			if _, got := m.hello("H a-client-of-this-test 1 "+accessToken, thief); got != "E H cert-revoked -" {
				t.Errorf("a hello with the certificate is answered by %q", got)
			}
			m.speak(good).expect("A 30 try backup/db", "T backup/db") // What is held is held until the lease ends.
			m.speak(good).acquire("backup/files", "30")
		})
	}
}

// Anybody can write any name and number into a certificate that nobody verifies.
func TestACertificateThatNobodyVerifiedIsNotRevoked(t *testing.T) {
	m := newMutualTLS(t)
	cert := m.clients.issue("backup.example.com")
	lists := filepath.Join(t.TempDir(), "crl.pem")
	replace(t, lists, m.clients.revoke(cert))
	other := clustertest.FreeAddr(t)
	unverified := "layer4 {\n" + other + " {\nroute {\ntls {\nconnection_policy {\ndefault_sni " + serverName + "\nclient_auth {\nmode require\n}\n}\n}\nlock\n}\n}\n"
	run(t, strings.Replace(m.withLists("testdata/mtls.caddyfile", lists), "layer4 {\n", unverified, 1))
	m.speak(cert).expect("A 30 try k", "E A cert-revoked k")
	m.addr = other
	m.speak(cert).acquire("k", "30")
}

func TestListsThatCannotCountAreRefusedWithWhatToWrite(t *testing.T) {
	m := newMutualTLS(t)
	folder := t.TempDir()
	write := func(name string, data []byte) string {
		path := filepath.Join(folder, name)
		replace(t, path, data)
		return path
	}
	good := write("good.pem", m.clients.revoke())
	for _, c := range []struct{ path, want string }{
		{filepath.Join(folder, "missing.pem"), "missing.pem: no such file or directory; name a file that caddy can read"},
		{folder, "which is not a regular file; name the file that holds the list"},
		{good + " " + write("empty.pem", nil), "empty.pem, which has no certificate revocation list; write one in PEM or DER, as 'openssl ca -gencrl' makes it"},
		{m.clients.certFile(), "which has no certificate revocation list"},
		{write("strange.pem", newAuthority(t).revoke()), "strange.pem with a list of the authority 'CN=Test CA', and no authority in a trust_pool of a listener with the handler lock has signed it"},
		{"{env.NO_SUCH_FILE}", "crl_file has {env.NO_SUCH_FILE}, which is empty"},
	} {
		err := load(m.withLists("testdata/mtls.caddyfile", c.path))
		if err == nil || !strings.Contains(err.Error(), "crl_file") || !strings.Contains(err.Error(), c.want) {
			t.Errorf("crl_file %s is refused with\n%v, want\n%s", c.path, err, c.want)
		}
	}
	err := load(plain(clustertest.FreeAddr(t), "crl_file "+good))
	if err == nil || !strings.Contains(err.Error(), "no listener with the handler lock verifies certificates of clients; write client_auth with a trust_pool") {
		t.Errorf("without client certificates crl_file is refused with %v", err)
	}
}

// observed returns the lists of a file as they are before the first change, and their log.
func observed(t *testing.T, ca *authority, paths ...string) (r *crlWatcher, logged func() []string) {
	t.Helper()
	r, err := newCRLWatcher(caddy.NewReplacer(), paths)
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	r.log, r.trusted = zap.New(core), []*x509.CertPool{ca.pool()}
	return r, func() (events []string) {
		for _, entry := range logs.TakeAll() {
			events = append(events, entry.ContextMap()["event"].(string))
		}
		return events
	}
}

// A list that is about to be copied, or that was mistaken, must let nobody in who was out.
func TestWhileAFileIsDamagedItsLastListCounts(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	path := filepath.Join(t.TempDir(), "crl.pem")
	revoked := ca.issue("x.example.com")
	one, two := ca.revoke(revoked), ca.revoke(revoked, ca.issue("y.example.com"))
	replace(t, path, one)
	r, logged := observed(t, ca, path)
	expect := func(what string, renewed *revocation.Lists, want bool, events ...string) {
		t.Helper()
		if got := logged(); (renewed != nil) != want || fmt.Sprint(got) != fmt.Sprint(events) {
			t.Errorf("%s: renewed: %t, and the log has %q, want %t and %q", what, renewed != nil, got, want, events)
		}
	}
	expect("nothing has changed", r.reload(), false)
	for what, damage := range map[string]func(){
		"half a list":               func() { replace(t, path, two[:len(two)/2]) },
		"no file":                   func() { _ = os.Remove(path) },
		"that of another authority": func() { replace(t, path, newAuthority(t).revoke()) },
	} {
		damage()
		expect(what+", which is perhaps being written", r.reload(), false)
		expect(what, r.reload(), false, "crl-not-read")
		expect(what+" still", r.reload(), false)
		if lists, err := r.lists(); err != nil || !strings.HasPrefix(lists.Digest(), "1 revoked") {
			t.Errorf("%s: what counts is %s (%v)", what, lists.Digest(), err)
		}
		replace(t, path, one)
		expect("the list again", r.reload(), true, "crl-read")
	}
	if err := os.WriteFile(path, two, 0o600); err != nil { // as cp does
		t.Fatal(err)
	}
	expect("a new list", r.reload(), true, "crl-read")
	if lists, _ := r.lists(); !strings.HasPrefix(lists.Digest(), "2 revoked") {
		t.Errorf("what counts is %s", lists.Digest())
	}
}

func TestEveryChangedFileCountsBesideADamagedOne(t *testing.T) {
	t.Parallel()
	ca, dir := newAuthority(t), t.TempDir()
	paths := []string{dir + "/a.pem", dir + "/b.pem", dir + "/c.pem"}
	for _, path := range paths {
		replace(t, path, ca.revoke())
	}
	r, _ := observed(t, ca, paths...)
	replace(t, paths[0], ca.revoke(ca.issue("x.example.com")))
	replace(t, paths[1], []byte("damaged"))
	replace(t, paths[2], ca.revoke(ca.issue("y.example.com")))
	if got := r.reload().Digest(); !strings.HasPrefix(got, "2 revoked") {
		t.Errorf("the lists have %s, want 2 revoked", got)
	}
}

func TestEveryChangeOfAListIsApplied(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ca, path := newAuthority(t), filepath.Join(t.TempDir(), "crl.pem")
		replace(t, path, ca.revoke())
		r, _ := observed(t, ca, path)
		lists, err := r.lists()
		mustDo(t, err)
		applied := make(chan string, 1)
		go r.watch(t.Context(), lists, func(l *revocation.Lists) { applied <- l.Digest() })
		var revoked []tls.Certificate
		for range 3 {
			revoked = append(revoked, ca.issue("x.example.com"))
			replace(t, path, ca.revoke(revoked...))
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
func TestAListReadDuringTheCleanupOfItsAppIsIgnored(t *testing.T) {
	freshFolders(t)
	ca, path := newAuthority(t), filepath.Join(t.TempDir(), "crl.pem")
	replace(t, path, ca.revoke())
	changed := ca.revoke(ca.issue("x.example.com"))
	h := acquireHost()
	old := newApp(t, h)
	old.crls, _ = observed(t, ca, path)
	current := newApp(t, acquireHost())
	defer releaseHost()
	mustDo(t, h.add(current))
	bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		log, unblock := blockedLog()
		old.ctx, old.settings.log = caddy.Context{Context: ctx}, log
		watch, err := old.prepareCRLs()
		mustDo(t, err)
		watch()
		replace(t, path, changed)
		time.Sleep(2 * crlInterval) // The watcher has read the list, and waits for the log.
		cancel()
		mustDo(t, old.Cleanup())
		unblock()
	})
	if lists := h.node.Load().Options().Revoked; lists != nil {
		t.Errorf("the node uses the old configuration's lists: %s", lists.Digest())
	}
	mustDo(t, h.remove(current))
}

func TestTheOperatorIsToldOnceOfAListThatIsOutOfDate(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	path := filepath.Join(t.TempDir(), "crl.pem")
	replace(t, path, ca.revokeUntil(time.Now().Add(-time.Minute), ca.issue("x.example.com")))
	r, logged := observed(t, ca, path)
	lists, err := r.lists()
	if err != nil {
		t.Fatal(err)
	}
	r.warnOfOverdue(lists)
	r.warnOfOverdue(lists)
	if got := logged(); len(got) != 1 || got[0] != "crl-overdue" {
		t.Errorf("the log has %q", got)
	}
}

// What the documentation says of openssl is tried out.
func TestTheListThatOpensslMakesCounts(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	manual, err := os.ReadFile("../docs/access.md")
	mustDo(t, err)
	_, section, _ := strings.Cut(string(manual), "## Revoked certificates")
	blocks := strings.Split(section, "\n```\n")
	config, commands := blocks[3], blocks[5]

	m := newMutualTLS(t)
	folder := t.TempDir()
	stolen := m.clients.issue("backup.example.com")
	for name, cert := range map[string]tls.Certificate{
		"clients-ca": {Certificate: [][]byte{m.clients.cert.Raw}, PrivateKey: m.clients.key}, "stolen": stolen,
	} {
		certFile, keyFile := m.clients.files(cert)
		mustDo(t, os.Rename(certFile, filepath.Join(folder, name+".pem")))
		mustDo(t, os.Rename(keyFile, filepath.Join(folder, name+"-key.pem")))
	}
	mustDo(t, os.WriteFile(filepath.Join(folder, "crl.cnf"), []byte(config+"\n"), 0o600))
	shell := exec.Command("sh", "-ec", commands)
	shell.Dir = folder
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, commands)
	}
	run(t, m.withLists("testdata/mtls.caddyfile", filepath.Join(folder, "clients-crl.pem")))
	m.speak(stolen).expect("A 30 try k", "E A cert-revoked k")
	m.speak(m.clients.issue("backup.example.com")).acquire("k", "30")
}
