package lockapi

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/testca"
)

func always(*http.Request) bool { return true }

func TestCertificateThatOnlyThisServerHasRevokedGetsNoLock(t *testing.T) {
	run(t, nil, func(s *server) {
		s.handler.IsRevoked = always
		s.wantProblem(403, "cert-revoked", "POST /k")
		s.port().Expect("Q k", "Q 0 0 0 k")
	})
}

func TestNodeRecordsTheAttemptOfARevokedCertificate(t *testing.T) {
	run(t, nil, func(s *server) {
		ca := testca.New()
		cert := ca.Issue("backup")
		state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert.Leaf}}
		state.VerifiedChains, _ = cert.Leaf.Verify(x509.VerifyOptions{Roots: testca.Pool(ca)})
		s.handler.Caller = func(*http.Request) replication.Caller {
			return replication.Caller{Certificate: clientcert.FromTLS(state)}
		}
		s.want(200, "GET /k") // This leaves a session in the pool.

		file, err := revocation.Parse("crl.pem", ca.Revoke(cert))
		if err != nil {
			s.Fatal(err)
		}
		lists, err := revocation.New([]*revocation.File{file}, []*x509.CertPool{testca.Pool(ca)})
		if err != nil {
			s.Fatal(err)
		}
		s.node.SetRevoked(lists)
		s.handler.IsRevoked = always
		s.wantProblem(403, "cert-revoked", "POST /k")
		if got := s.node.Denials(); len(got) != 1 || got[0].Reason != replication.DeniedCertificate {
			s.Errorf("got the denials %+v, want one of a revoked certificate", got)
		}
	})
}

func TestClientWhoseCertificateHasExpiredMustConnectAgainUnlessItHasAToken(t *testing.T) {
	run(t, nil, func(s *server) {
		s.handler.NamesExpiredClient = always
		if a := s.wantProblem(401, "denied", "POST /k"); a.Header().Get("Connection") != "close" {
			s.Errorf("got the headers %v, want the connection closed", a.Header())
		}
		s.want(200, "GET /k", "Authorization: Bearer the-access-token-of-deploy")
	})
}
