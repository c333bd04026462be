package caddymodule

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestExpiringCertificateIsAProblemUntilItIsRenewed(t *testing.T) {
	ca, key := newAuthority(t), newKey(t)
	template := certificateTemplate("lock.test")
	template.NotAfter = time.Now().Add(5 * time.Minute)
	certFile, keyFile := ca.files(tls.Certificate{Certificate: [][]byte{ca.sign(template, ca.cert, key).Raw}, PrivateKey: key})
	admin := ports.Free(t)
	run(t, fmt.Sprintf("{\nadmin %s\nlock {\ncertificate %s %s\n}\nlayer4 {\n%s {\nroute {\ntls\nlock\n}\n}\n}\n}", admin, certFile, keyFile, ports.Free(t)))

	const problem = `caddy_lock_problems{code="certificate-expiring",severity="warning"}`
	poll.Until(t, "the metric has the problem", func() bool { return scrape(t, admin)[problem] == "1" })
	end, err := strconv.ParseFloat(scrape(t, admin)[`caddy_lock_expiry_timestamp_seconds{kind="certificate"}`], 64)
	if err != nil || int64(end) != template.NotAfter.Unix() {
		t.Errorf("got the end %v (%v), want %d", end, err, template.NotAfter.Unix())
	}
	if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/status"); !strings.Contains(body, "The certificate lock.test expires at") {
		t.Errorf("the status does not name the certificate: %s", body)
	}

	forOtherKey := ca.sign(certificateTemplate("lock.test"), ca.cert, newKey(t))
	must(t, os.Rename(writePEM(t, "CERTIFICATE", forOtherKey.Raw), certFile))
	poll.Until(t, "the failed renewal is a problem", func() bool {
		return scrape(t, admin)[`caddy_lock_problems{code="certificate-unusable",severity="warning"}`] == "1"
	})

	renewed := ca.sign(certificateTemplate("lock.test"), ca.cert, key)
	must(t, os.Rename(writePEM(t, "CERTIFICATE", renewed.Raw), certFile))
	poll.Until(t, "the problem has ended", func() bool { return scrape(t, admin)[problem] == "0" })
	// Connections that earlier tests had rejected are a problem of the whole process.
	if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/status"); strings.Contains(body, `"code":"certificate-`) {
		t.Errorf("got %s, want no problem with a certificate", body)
	}
}

func TestOnlyTheCurrentIssuerOfAListenerCountsAsServed(t *testing.T) {
	t.Parallel()
	issuer, namesake := newAuthority(t), newAuthority(t)
	leaf := issuer.sign(certificateTemplate("lock.test"), issuer.cert, newKey(t))
	old := *issuer.cert
	old.NotAfter = time.Now().Add(-time.Minute)

	var got []string
	for _, c := range describeCertificates([]nodeCertificate{
		{Use: useListener, Chain: []*x509.Certificate{leaf}},
		{Use: usePeerClient, Chain: []*x509.Certificate{leaf}},
		{Use: useCA, Chain: []*x509.Certificate{issuer.sign(&old, &old, issuer.key)}},
		{Use: useCA, Chain: []*x509.Certificate{issuer.cert}},
		{Use: useCA, Chain: []*x509.Certificate{namesake.cert}},
	}) {
		got = append(got, fmt.Sprintf("%s ca=%t served=%t", c.Name, c.CA, c.Served))
	}
	want := []string{"lock.test ca=false served=true", "Test CA ca=true served=true", "Test CA ca=true served=false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
