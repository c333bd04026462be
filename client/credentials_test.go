package client_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/testca"
)

const (
	oldToken = "the-old-access-token-of-this-test"
	newToken = "the-new-access-token-of-this-test"
)

// privatePath returns a path in a new directory that other users cannot write.
func privatePath(t *testing.T, name string) string {
	dir := t.TempDir()
	checkIs(t, os.Chmod(dir, 0o700), nil)
	return filepath.Join(dir, name)
}

func writeFile(t *testing.T, path, text string) string {
	checkIs(t, os.WriteFile(path, []byte(text), 0o600), nil)
	return path
}

// admitOnly makes a node answer a hello without the token with code.
func (fx *fixture) admitOnly(addr, token string, code wire.Code) {
	fx.locked(func() {
		n := fx.nodes[addr]
		n.onHello = func(_ *session, r *wire.Request) (string, bool) {
			if string(r.AccessToken) != token {
				return "E H " + string(code) + " -", true
			}
			return formatReply(n.helloReply(r)), true
		}
	})
}

// reissue gives nodeA and the files certificates from a new CA.
func (fx *fixture) reissue(files client.TLSFiles) {
	ca := testca.New()
	checkIs(fx.t, errors.Join(testca.WriteRoots(files.CA, ca), ca.IssueFiles("192.0.2.1", files.Cert, files.Key)), nil)
	fx.locked(func() {
		fx.nodes[nodeA].tls = &tls.Config{
			Certificates: []tls.Certificate{ca.Issue("a.test")},
			ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: testca.Pool(ca),
		}
	})
}

func tlsPaths(t *testing.T) client.TLSFiles {
	return client.TLSFiles{CA: privatePath(t, "ca"), Cert: privatePath(t, "cert"), Key: privatePath(t, "key")}
}

func TestRenewedFilesApplyToNextConnection(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		files, tokenFile := tlsPaths(t), writeFile(t, privatePath(t, "token"), oldToken)
		files.ServerName = "a.test." // A trailing dot is allowed.
		fx.reissue(files)
		c := fx.client([]string{nodeA}, client.WithTLSFiles(files), client.WithAccessTokenFile(tokenFile))
		lock := fx.acquire(c, "k")
		fx.reissue(files)
		writeFile(t, tokenFile, newToken+"\r\n")
		fx.admitOnly(nodeA, newToken, wire.CodeDenied)
		fx.reset(nodeA)
		time.Sleep(time.Minute)
		fx.release(lock)
	})
}

func TestUnusableFilesLeaveLastGoodOnesAndWarnOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		files, tokenFile := tlsPaths(t), writeFile(t, privatePath(t, "token"), oldToken)
		fx.reissue(files)
		fx.admitOnly(nodeA, oldToken, wire.CodeDenied)
		var log logRecorder
		c := fx.client([]string{nodeA}, client.WithTLSFiles(files), client.WithAccessTokenFile(tokenFile), logTo(log.add))
		checkIs(t, testca.New().IssueFiles("192.0.2.1", files.Cert, privatePath(t, "other")), nil)
		checkIs(t, os.Remove(tokenFile), nil)
		for range 3 {
			fx.reset(nodeA)
			fx.release(fx.acquire(c, "k"))
		}
		checkEqual(t, "warnings for two credentials", log.count("last good"), 2)
	})
}

func TestUnusableFilesFailNew(t *testing.T) {
	t.Parallel()
	empty := writeFile(t, privatePath(t, "empty"), "")
	for want, opt := range map[string]client.Option{
		"must be used together":          client.WithTLSFiles(client.TLSFiles{Key: empty}),
		"has no certificate":             client.WithTLSFiles(client.TLSFiles{CA: empty}),
		"loading the client certificate": client.WithTLSFiles(client.TLSFiles{Cert: empty, Key: empty}),
		"has no access token":            client.WithAccessTokenFile(empty),
		"reading the access token":       client.WithAccessTokenFile(""),
		"not the token itself":           client.WithAccessTokenFile(oldToken),
	} {
		_, err := newClient(t, []string{nodeA}, opt)
		if checkSays(t, err, want); strings.Contains(fmt.Sprint(err), oldToken) {
			t.Errorf("%q reveals the token", err)
		}
	}
}

// This test changes the directory, so it must not run in parallel.
func TestTokenFileIsFoundAfterChangeOfDirectory(t *testing.T) {
	tokenFile, elsewhere := writeFile(t, privatePath(t, "token"), oldToken), t.TempDir()
	t.Chdir(filepath.Dir(tokenFile))
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithAccessTokenFile("token"))
		t.Chdir(elsewhere)
		writeFile(t, tokenFile, newToken)
		fx.admitOnly(nodeA, newToken, wire.CodeDenied)
		fx.reset(nodeA)
		fx.release(fx.acquire(c, "k"))
	})
}

func TestTokenFromPipeIsReadOnce(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs /dev/fd")
	}
	r, w, err := os.Pipe()
	checkIs(t, err, nil)
	defer r.Close()
	_, err = w.WriteString(oldToken)
	checkIs(t, errors.Join(err, w.Close()), nil)
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.admitOnly(nodeA, oldToken, wire.CodeDenied)
		var log logRecorder
		fx.release(fx.acquire(fx.client([]string{nodeA}, client.WithAccessTokenFile(fmt.Sprint("/dev/fd/", r.Fd())), logTo(log.add)), "k"))
		checkEqual(t, "warnings", log.count("last good"), 0)
	})
}

// A server denies an expired token on open connections too.
func TestDenialAfterRenewalIsRetriedOnNewConnection(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		tokenFile := writeFile(t, privatePath(t, "token"), oldToken)
		c := fx.client([]string{nodeA}, client.WithAccessTokenFile(tokenFile))
		lock := fx.acquire(c, "held")
		fx.intercept("", func(s *session, r *wire.Request) action {
			if s.link.index < 2 && len(r.Key) > 0 {
				return denied(r)
			}
			return action{}
		})
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.CodeDenied)
		writeFile(t, tokenFile, newToken)
		fx.release(fx.acquire(c, "k"))
		time.Sleep(time.Minute)
		fx.release(lock)
	})
}

func TestCallFailsAtOnceIfEveryNodeRefusesClient(t *testing.T) {
	t.Parallel()
	for _, code := range []wire.Code{wire.CodeDenied, wire.CodeRevoked} {
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			fx.admitOnly(nodeA, newToken, code)
			fx.admitOnly(nodeB, newToken, code)
			tokenFile := writeFile(t, privatePath(t, "token"), oldToken)
			c := fx.client([]string{nodeA, nodeB}, client.WithAccessTokenFile(tokenFile), client.WithUnavailableAfter(time.Hour))
			start := time.Now()
			for _, call := range operations() {
				time.Sleep(time.Millisecond)
				checkIs(t, call(t.Context(), c), client.ErrRefused, code)
			}
			err := c.Release(t.Context(), "k", 5)
			checkIs(t, err, client.ErrRefused, code)
			// Each of the five calls waits for a dial of its own, and dials are 200 ms apart.
			if took := time.Since(start); took > 5*250*time.Millisecond || strings.Contains(err.Error(), "available") {
				t.Errorf("got %q after %s, want a prompt refusal", err, took)
			}
			writeFile(t, tokenFile, newToken)
			time.Sleep(time.Millisecond)
			fx.release(fx.acquire(c, "k"))
		})
	}
}

func TestRefusalByOneNodeWaitsForTheOther(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.admitOnly(nodeB, newToken, wire.CodeDenied)
		fx.stop(nodeA)
		start := time.Now()
		_, err := fx.client([]string{nodeA, nodeB}).Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrRefused, client.CodeDenied)
		checkEqual(t, "duration", time.Since(start), client.DefaultUnavailableAfter)
	})
}

func TestRenewalAndReleaseOutlastRefusal(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		kept, released := fx.acquire(c, "kept"), fx.acquire(c, "released", client.WithLease(time.Hour))
		fx.admitOnly(nodeA, newToken, wire.CodeDenied)
		fx.reset(nodeA)
		checkIs(t, released.Release(t.Context()), client.CodeDenied)
		time.Sleep(20 * time.Second)
		fx.admitOnly(nodeA, "", wire.CodeDenied)
		time.Sleep(time.Minute)
		fx.release(kept)
		fx.checkIdle("after the refusal")
	})
}

func TestExpiredClientCertificateIsNamed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		files := tlsPaths(t)
		fx.reissue(files)
		time.Sleep(48 * time.Hour)
		server := testca.New()
		checkIs(t, testca.WriteRoots(files.CA, server), nil)
		fx.locked(func() { fx.nodes[nodeA].tls.Certificates = []tls.Certificate{server.Issue("a.test")} })
		files.ServerName = "a.test"
		_, err := fx.client([]string{nodeA}, client.WithTLSFiles(files)).Acquire(t.Context(), "k")
		checkSays(t, err, "the client certificate expired at 2000-01-02T00:00:00Z")
	})
}
