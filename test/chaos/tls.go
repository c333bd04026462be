//go:build linux

package chaos

import (
	"fmt"
	"net"
	"strings"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/testca"
)

// withMutualTLS changes a node's Caddyfile to require TLS with certificates from clients and peers.
// The certificate files are in the node's directory.
func withMutualTLS(n *clustertest.Node, base string) string {
	return strings.NewReplacer(
		"{\n\tadmin", `{
	auto_https disable_redirects
	log {
		exclude admin admin.api http http.log tls tls.cache tls.cache.maintenance
	}
	admin`,
		"insecure_peers", fmt.Sprintf(`peer_tls {
			trust_pool file %s
			client_auth %s %s
		}`, n.Path("trusted.pem"), n.Path("cert.pem"), n.Path("key.pem")),
		"route {\n\t\t\t\tlock\n", fmt.Sprintf(`route {
				lock_guard
				tls {
					connection_policy {
						client_auth {
							mode require_and_verify
							trust_pool file %s
						}
					}
				}
				lock
`, n.Path("trusted.pem")),
	).Replace(base) + fmt.Sprintf("https://%s:7443 {\n\tbind %[1]s\n\ttls %s %s\n}\n", hostname(n), n.Path("cert.pem"), n.Path("key.pem"))
}

func hostname(n *clustertest.Node) string {
	host, _, _ := net.SplitHostPort(n.Addr)
	return host
}

// issueCertificate replaces the certificate and key of n with new ones from ca.
func (bed *testbed) issueCertificate(n *clustertest.Node, ca *testca.CA) {
	bed.tb.Helper()
	if err := ca.IssueFiles(hostname(n), n.Path("cert.pem"), n.Path("key.pem")); err != nil {
		bed.tb.Fatal(err)
	}
}
