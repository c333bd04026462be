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

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// remoteAdmin returns a configuration with remote administration. operator may do anything. viewer
// may read, and may force-release keys under mine/.
func remoteAdmin(addr, local, remote string, operator, viewer tls.Certificate) string {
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
}`, local, remote, base64DER(operator), base64DER(viewer), addr)
}

// base64DER encodes a certificate for public_keys.
func base64DER(cert tls.Certificate) string {
	return base64.StdEncoding.EncodeToString(cert.Certificate[0])
}

// remoteCaller sends requests with a certificate, and returns the status and the body.
func remoteCaller(t *testing.T, remote string, cert tls.Certificate) func(method, path string) (int, string) {
	t.Helper()
	// The server's certificate is not under test. GetClientCertificate is necessary because the
	// server lists the accepted certificates' own names and not their CA's.
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true, ServerName: "localhost",
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
	}}}
	t.Cleanup(client.CloseIdleConnections)
	return func(method, path string) (status int, body string) {
		t.Helper()
		return requestWith(t, client, method, "https://"+remote+path)
	}
}

func TestRemoteAdminPermissionsLimitForceRelease(t *testing.T) {
	addr, remote := ports.Free(t), ports.Free(t)
	ca := newAuthority(t)
	operator, viewer := ca.issue("operator"), ca.issue("looker")
	run(t, plainConfig(addr, ""))
	if err := caddy.Load([]byte(remoteAdmin(addr, ports.Free(t), remote, operator, viewer)), true); err != nil {
		t.Fatal(err)
	}
	s := nodetest.Dial(t, addr)
	take := func(key, path string) string {
		return fmt.Sprintf("/lock/keys/%s%stoken=%s", path, map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")], s.Acquire("60", key))
	}
	asViewer, asOperator := remoteCaller(t, remote, viewer), remoteCaller(t, remote, operator)
	var status struct{ Role string }
	if code, body := asViewer("GET", "/lock/status"); code != http.StatusOK || json.Unmarshal([]byte(body), &status) != nil || status.Role != "active" {
		t.Errorf("status as viewer: got %d %s, want 200 and role active", code, body)
	}
	for _, route := range []string{"POST /lock/handoff", "GET /config/", "POST /load", "POST /stop"} {
		method, path, _ := strings.Cut(route, " ")
		if code, body := asViewer(method, path); code != http.StatusForbidden {
			t.Errorf("viewer: got %d %s for %s, want 403", code, body, route)
		}
	}
	for key, path := range map[string]string{
		"others": "others", "mine/../others": "mine%2F..%2Fothers", "others/../mine": "others%2F..%2Fmine", "mine//x": "mine%2F%2Fx",
		"elsewhere": "?key=elsewhere", "../../lock/keys/mine": "..%2F..%2Flock%2Fkeys%2Fmine",
	} {
		if code, body := asViewer("DELETE", take(key, path)); code != http.StatusForbidden && code != http.StatusBadRequest {
			t.Errorf("force-release of %q as viewer: got %d %s, want 400 or 403", key, code, body)
		}
	}
	for key, path := range map[string]string{"mine/x": "mine/x", "mine": "mine"} {
		if code, body := asViewer("DELETE", take(key, path)); code != http.StatusOK {
			t.Errorf("force-release of %q as viewer: got %d %s, want 200", key, code, body)
		}
	}
	if code, body := asOperator("DELETE", take("a/../b", "?key=a/../b")); code != http.StatusOK {
		t.Errorf("force-release as operator: got %d %s, want 200", code, body)
	}
}

func TestCrossOriginForceReleaseIsRejected(t *testing.T) {
	addr, admin := ports.Free(t), ports.Free(t)
	run(t, withAdmin(addr, admin, ""))
	s := nodetest.Dial(t, addr)
	token := s.Acquire("60", "k")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, fmt.Sprintf("http://%s/lock/keys/k?token=%s", admin, token), http.NoBody)
	must(t, err)
	r.Header.Set("Origin", "http://example.com")
	answer, err := http.DefaultClient.Do(r)
	must(t, err)
	_ = answer.Body.Close()
	if answer.StatusCode != http.StatusForbidden {
		t.Errorf("cross-origin request: got %s, want 403", answer.Status)
	}
	s.ExpectHolder(token, "k")
}

// The admin API reveals fencing tokens. With access rules, a token is not enough to release another
// identity's lock.
func TestTokenFromAdminAPIObeysAccessRules(t *testing.T) {
	rules := "access {\nallow acquire *\nclient deploy {\ntoken_sha256 " + hashOf([]byte(accessToken)) + "\nallow acquire *\n}\n}"
	for _, c := range []struct {
		what, options, hello string
		releases             bool
	}{
		{"without access rules", "", "H a-client-of-this-test 1", true},
		{"authenticated holder", rules, "H a-client-of-this-test 1 " + accessToken, false},
		{"anonymous holder", rules, "H a-client-of-this-test 1", true},
	} {
		t.Run(c.what, func(t *testing.T) {
			addr, admin := ports.Free(t), ports.Free(t)
			run(t, withAdmin(addr, admin, c.options))
			holder, reader := nodetest.Dial(t, addr), nodetest.Dial(t, addr)
			if answer := holder.Call(c.hello); !strings.HasPrefix(answer, "H ") {
				t.Fatalf("got %q, want a hello reply", answer)
			}
			token := holder.Acquire("60", "k")
			var seen adminapi.Detail
			if status, body := request(t, http.MethodGet, "http://"+admin+"/lock/keys/k"); status != http.StatusOK || json.Unmarshal([]byte(body), &seen) != nil || seen.Hold == nil || seen.Token != nodetest.ParseToken(t, token) {
				t.Fatalf("want token %s, got %d %s", token, status, body)
			}
			answer := "E R denied k"
			if c.releases {
				answer = fmt.Sprintf("R %s k", token)
			}
			reader.Expect(fmt.Sprintf("R %d k", seen.Token), answer)
		})
	}
}
