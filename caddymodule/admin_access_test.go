package caddymodule

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/clustertest"
)

// remoteAdmin is a configuration with remote administration for two certificates: one
// may do everything, the other may look, and release the keys below one path.
func remoteAdmin(addr, local, remote string, operator, looker tls.Certificate) string {
	return fmt.Sprintf(`{
	"admin": {
		"listen": %q,
		"identity": {"identifiers": ["localhost"], "issuers": [{"module": "internal"}]},
		"remote": {"listen": %q, "access_control": [
			{"public_keys": [%q]},
			{"public_keys": [%q], "permissions": [
				{"paths": ["/lock/"], "methods": ["GET"]},
				{"paths": ["/lock/keys/mine"], "methods": ["DELETE"]}
			]}
		]}
	},
	"apps": {
		"lock": {},
		"layer4": {"servers": {"locks": {"listen": [%q], "routes": [{"handle": [{"handler": "lock"}]}]}}}
	}
}`, local, remote, encoded(operator), encoded(looker), addr)
}

// encoded is a certificate as the configuration of remote administration has it.
func encoded(cert tls.Certificate) string {
	return base64.StdEncoding.EncodeToString(cert.Certificate[0])
}

// remoteCaller sends requests with a certificate, and returns the status and the body.
func remoteCaller(t *testing.T, remote string, cert tls.Certificate) func(method, path string) (int, string) {
	t.Helper()
	// The server's certificate is Caddy's own affair, and the server asks for certificates
	// by their own names, not by that of the authority.
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true, ServerName: "localhost",
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
	}}}
	t.Cleanup(client.CloseIdleConnections)
	return func(method, path string) (status int, body string) {
		t.Helper()
		return requestBy(t, client, method, "https://"+remote+path)
	}
}

func TestRemoteAdministrationSaysWhoMayTakeLocksAway(t *testing.T) {
	addr, remote := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	ca := newAuthority(t)
	operator, looker := ca.issue("operator"), ca.issue("looker")
	run(t, plain(addr, ""))
	if err := caddy.Load([]byte(remoteAdmin(addr, clustertest.FreeAddr(t), remote, operator, looker)), true); err != nil {
		t.Fatal(err)
	}
	s := speak(t, addr)
	take := func(key, path string) string {
		return fmt.Sprintf("/lock/keys/%s%stoken=%d", path, map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")], s.acquire(key, "60"))
	}
	look, do := remoteCaller(t, remote, looker), remoteCaller(t, remote, operator)
	var status struct{ Role string }
	if code, body := look("GET", "/lock/status"); code != http.StatusOK || json.Unmarshal([]byte(body), &status) != nil || status.Role != "active" {
		t.Errorf("who may look is answered %d %s", code, body)
	}
	for _, wish := range []string{"POST /lock/handoff", "GET /config/", "POST /load", "POST /stop"} {
		method, path, _ := strings.Cut(wish, " ")
		if code, body := look(method, path); code != http.StatusForbidden {
			t.Errorf("who may look is answered %d %s to %s", code, body, wish)
		}
	}
	for key, path := range map[string]string{
		"others": "others", "mine/../others": "mine%2F..%2Fothers", "others/../mine": "others%2F..%2Fmine", "mine//x": "mine%2F%2Fx",
		"elsewhere": "?key=elsewhere", "../../lock/keys/mine": "..%2F..%2Flock%2Fkeys%2Fmine",
	} {
		if code, body := look("DELETE", take(key, path)); code != http.StatusForbidden && code != http.StatusBadRequest {
			t.Errorf("who may not takes %q away: %d %s", key, code, body)
		}
	}
	for key, path := range map[string]string{"mine/x": "mine/x", "mine": "mine"} {
		if code, body := look("DELETE", take(key, path)); code != http.StatusOK {
			t.Errorf("who may take %q away is answered %d %s", key, code, body)
		}
	}
	if code, body := do("DELETE", take("a/../b", "?key=a/../b")); code != http.StatusOK {
		t.Errorf("the operator is answered %d %s", code, body)
	}
}

// Browsers name the page that asks; other pages than the endpoint's own have no business
// there.
func TestNoPageOfABrowserTakesALockAway(t *testing.T) {
	addr, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, withAdmin(addr, admin, ""))
	s := speak(t, addr)
	token := s.acquire("k", "60")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, fmt.Sprintf("http://%s/lock/keys/k?token=%d", admin, token), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Origin", "http://example.com")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	if answer.StatusCode != http.StatusForbidden {
		t.Errorf("a page is answered %s", answer.Status)
	}
	s.wantHeld("k", token)
}
