package chart

import (
	"crypto/x509"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// printedAddresses returns the addresses that the chart's notes give to clients.
func printedAddresses(t *testing.T, flags ...string) []string {
	t.Helper()
	install := []string{"install", "caddylock", chartDir, "--namespace", namespace, "--dry-run=client"}
	out, err := helm(t, append(install, flags...)...)
	must(t, err)
	_, notes, _ := strings.Cut(out, "\nNOTES:\n")
	variable := regexp.MustCompile(`(?m)^ +LOCK_ADDR=(\S+)$`).FindStringSubmatch(notes)
	if variable == nil {
		t.Fatalf("the notes set no LOCK_ADDR:\n%s", notes)
	}
	return strings.Split(variable[1], ",")
}

func TestNotesListEveryServer(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{defaults, full, "--set=replicas=2", "--set=replicas=5,fullnameOverride=other"} {
		peers := strings.Fields(render(t, flag).config.Data["peers"])[1:]
		if got := printedAddresses(t, flag); !slices.Equal(got, peers) {
			t.Errorf("%s: got %q, want the peers %q", flag, got, peers)
		}
	}
	if got, want := printedAddresses(t, "--set=replicas=1"), "caddylock-0.caddylock-nodes.locks.svc:7301"; !slices.Equal(got, []string{want}) {
		t.Errorf("one server: got %q, want %q", got, want)
	}
}

func TestNotesSayWhatAccessTokensNeedWithoutTLS(t *testing.T) {
	t.Parallel()
	const token = "--set=config.access=token_sha256 HASH"
	for flags, want := range map[string]bool{
		token: true, token + ",tls.enabled=true,tls.existingSecret=tls": false, "--set=config.access=allow query *": false,
	} {
		out, err := helm(t, "install", "caddylock", chartDir, "--dry-run=client", flags)
		must(t, err)
		if _, notes, _ := strings.Cut(out, "\nNOTES:\n"); strings.Contains(notes, "LOCK_TLS=false") != want {
			t.Errorf("%s: want the advice: %t, got the notes\n%s", flags, want, notes)
		}
	}
}

func TestManualShowsThePrintedAddressesAndACertificateForThem(t *testing.T) {
	t.Parallel()
	page := strings.ReplaceAll(read(t, "../../../docs/operate/kubernetes.md"), "NAMESPACE", namespace)
	names := regexp.MustCompile("must be valid for the names `(.+?)` and `(.+?)`").FindStringSubmatch(page)
	if names == nil {
		t.Fatal("the page does not give the certificate's names")
	}
	certificate := x509.Certificate{DNSNames: names[1:]}

	addresses := printedAddresses(t, full)
	if variable := "LOCK_ADDR=" + strings.Join(addresses, ",") + "\n"; !strings.Contains(page, variable) {
		t.Errorf("the page lacks %s", variable)
	}
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		must(t, err)
		must(t, certificate.VerifyHostname(host))
	}
}
