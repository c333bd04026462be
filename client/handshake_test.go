package client_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// selfSigned returns a server configuration with a certificate for name, and a pool that trusts it.
func selfSigned(t *testing.T, name string) (*tls.Config, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, pool
}

func TestTLSVerifiesHostOfAddress(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		server, pool := selfSigned(t, "a.test")
		fx.nodes[nodeA].tls = server
		c := fx.client([]string{nodeA}, client.WithTLS(&tls.Config{RootCAs: pool}))
		runWorkload(t, fx, c)
		fx.reset(nodeA)
		fx.release(fx.acquire(c, "k"))
	})
}

func TestTLSRejectsWrongName(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		server, pool := selfSigned(t, "b.test")
		fx.nodes[nodeA].tls = server
		c := fx.client([]string{nodeA}, client.WithTLS(&tls.Config{RootCAs: pool}))
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		var hostname x509.HostnameError
		if !errors.As(err, &hostname) || !strings.Contains(err.Error(), "a.test") {
			t.Errorf("got %v, want a HostnameError for a.test", err)
		}
		named := fx.client([]string{nodeA}, client.WithTLS(&tls.Config{RootCAs: pool, ServerName: "b.test"}))
		fx.release(fx.acquire(named, "k"))
	})
}

func TestErrorReportsServerThatExpectsTLS(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.nodes[nodeA].tls, _ = selfSigned(t, "a.test")
		_, err := fx.client([]string{nodeA}).Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if !strings.Contains(err.Error(), "it may expect TLS") {
			t.Errorf("got %q, want a hint that the server expects TLS", err)
		}
	})
}

func TestErrorReportsServerWithoutTLS(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]string{"answers": "E malformed expected another request\n", "hangs up": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listener := listenLoopback(t)
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					_, _ = conn.Read(make([]byte, 4096))
					_, _ = io.WriteString(conn, answer)
					conn.Close()
				}
			}()
			c, err := newClient(t, []string{listener.Addr().String()}, client.WithTLS(new(tls.Config)), client.WithUnavailableAfter(0))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close(context.Background())
			_, err = c.Acquire(t.Context(), "k")
			checkIs(t, err, client.ErrUnavailable)
			if !strings.Contains(err.Error(), "not speak TLS") {
				t.Errorf("got %q, want a hint that the server has no TLS", err)
			}
		})
	}
}

func TestHangingTLSHandshakeTimesOut(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		server, pool := selfSigned(t, "b.test")
		fx.nodes[nodeA].tls, fx.nodes[nodeB].tls = server, server
		fx.setDialMode(nodeA, dialBlackholed)
		fx.activateSilently(nodeB)
		c := fx.client([]string{nodeA, nodeB}, client.WithTLS(&tls.Config{RootCAs: pool}), client.WithDialTimeout(time.Second))
		time.Sleep(10 * time.Second)
		if n := len(fx.dialsTo(nodeA)); n < 2 {
			t.Errorf("got %d dials in 10s, want at least 2", n)
		}
		fx.release(fx.acquire(c, "k"))
	})
}

func TestAccessTokenIsSentOnEveryConnection(t *testing.T) {
	t.Parallel()
	const known = "the-access-token-of-this-test"
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				if string(r.AccessToken) != known {
					return "E H denied -", true
				}
				return formatReply(n.helloReply(r)), true
			}
		})
		for _, text := range []string{known, known + "\r\n", "LOCK_ACCESS_TOKEN=\"" + known + "\"\n"} {
			fx.release(fx.acquire(fx.client([]string{nodeA}, client.WithAccessToken(text)), "k"))
		}
		for _, opts := range [][]client.Option{nil, {client.WithAccessToken("another-" + known)}} {
			_, err := fx.client([]string{nodeA}, opts...).Acquire(t.Context(), "k")
			checkIs(t, err, client.ErrUnavailable, client.ErrRefused, wire.CodeDenied)
			if err == nil || !strings.Contains(err.Error(), "access token") || strings.Contains(err.Error(), known) {
				t.Errorf("got %v, want an error that mentions the access token without revealing it", err)
			}
		}
	})
	for _, bad := range []string{"", "short", "with-a-space in-it-is-no-access-token", strings.Repeat("x", 257)} {
		if _, err := newClient(t, []string{nodeA}, client.WithAccessToken(bad)); err == nil || bad != "" && strings.Contains(err.Error(), bad) {
			t.Errorf("access token %q: got %v, want an error that does not reveal it", bad, err)
		}
	}
}
