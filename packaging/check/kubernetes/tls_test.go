package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os/exec"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

// full turns on every part of the chart that needs no operator, class or zone in the cluster.
var full = []string{
	"--values=../chart/testdata/full.yaml",
	"--set=metrics.podMonitor.enabled=false,metrics.prometheusRule.enabled=false,persistence.storageClass=,priorityClassName=",
}

func TestFullChartAppliesRulesAndServesRenewedCertificate(t *testing.T) {
	n := newNamespace(t)
	n.createSecret("own-secret", "old", "new")
	n.createCA()
	n.issueCertificate("first")
	n.install(full...)
	n.helmTest()
	wantHeld := n.hold()
	sandbox.Run(t, n.inServer(2, "caddylock acquire jobs/a"))
	sandbox.Run(t, n.inServer(2, "caddylock acquire jobs/b --server-name= --addr="+n.printedAddresses()))
	n.wantFailure("exit status 77", n.inServer(0, "caddylock acquire other"))
	n.wantFailure("exit status 69", n.inServer(0, "caddylock ping --cert= --key="))

	containers := []string{n.container(0), n.container(1), n.container(2)}
	n.issueCertificate("renewed")
	for number, container := range containers {
		ip := n.get(server(number), ".status.podIP")
		sandbox.WantPage(t, "http://"+ip+":9999/metrics", "\ncaddy_lock_role{")
		n.awaitCertificate(ip, fmt.Sprintf("caddylock.%s.svc", n.name), "renewed")
		n.awaitCertificate(ip, fmt.Sprintf("caddylock-%d.caddylock-nodes.%s.svc", number, n.name), "renewed")
		if n.container(number) != container {
			t.Errorf("%s has restarted", server(number))
		}
	}

	n.run("rollout", "restart", "statefulset/caddylock")
	n.awaitRollout()
	wantHeld()
}

func (n *namespace) createCA() { n.sign("ca", "-subj", "/CN=ca") }

// issueCertificate puts a new certificate for the documented names into the Secret own-tls.
func (n *namespace) issueCertificate(commonName string) {
	names := fmt.Sprintf("subjectAltName=DNS:caddylock.%s.svc,DNS:*.caddylock-nodes.%[1]s.svc", n.name)
	n.sign("tls", "-subj", "/CN="+commonName, "-addext", names, "-addext", "basicConstraints=CA:FALSE",
		"-CA", n.path("ca.crt"), "-CAkey", n.path("ca.key"))
	n.pipe(n.run("create", "secret", "generic", "own-tls", "--from-file", n.dir, "--dry-run=client", "--output=yaml"), "apply")
}

// sign writes NAME.crt and NAME.key.
func (n *namespace) sign(name string, flags ...string) {
	args := []string{
		"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-out", n.path(name + ".crt"), "-keyout", n.path(name + ".key"),
	}
	sandbox.Run(n.t, exec.Command("openssl", append(args, flags...)...))
}

// awaitCertificate waits until the server at ip shows a certain certificate for host.
func (n *namespace) awaitCertificate(ip, host, commonName string) {
	n.t.Helper()
	own, err := tls.LoadX509KeyPair(n.path("tls.crt"), n.path("tls.key"))
	sandbox.Must(n.t, err)
	config := &tls.Config{ServerName: host, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	config.RootCAs.AppendCertsFromPEM([]byte(read(n.t, n.path("ca.crt"))))
	sandbox.Await(n.t, func() error {
		conn, err := tls.Dial("tcp", ip+":7301", config)
		sandbox.Must(n.t, err)
		defer conn.Close()
		if got := conn.ConnectionState().PeerCertificates[0].Subject.CommonName; got != commonName {
			return fmt.Errorf("%s shows the certificate %q, want %q", host, got, commonName)
		}
		return nil
	})
}
