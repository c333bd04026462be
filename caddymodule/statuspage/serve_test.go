package statuspage

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/client"
)

// request sends a request with the given header pairs. It does not follow redirects.
func request(t *testing.T, method, url string, headers ...string) (resp *http.Response, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if resp, err = http.DefaultTransport.RoundTrip(r); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(text)
}

// hold acquires a key until the end of the test.
func hold(t *testing.T, addr, key string) *client.Lock {
	t.Helper()
	locks, err := client.New([]string{addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	lock, err := locks.Acquire(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return lock
}

func TestLogNamesTheAddressOfThePage(t *testing.T) {
	_, url := site(t, "handle_path /locks* {\nlock_status\n}")
	if _, logged := announced.Load(url + "/locks"); !logged {
		t.Errorf("%s/locks was not announced", url)
	}
}

// A missing file would break the page, and its policy blocks inline scripts and styles.
func TestPageLoadsUnderItsPolicy(t *testing.T) {
	_, url := site(t, "lock_status")
	resp, page := request(t, http.MethodGet, url+"/")
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Security-Policy") != policy || strings.Contains(policy, "unsafe") {
		t.Errorf("got %s with %v, want 200 with a strict policy", resp.Status, resp.Header)
	}
	if inline := regexp.MustCompile(`(?i)<style|\s(style|on[a-z]+)=|<script[^>]*>[^<]`).FindString(page); inline != "" {
		t.Errorf("the page has inline code: %q", inline)
	}
	sources := []string{page}
	scripts, err := fs.Glob(files, "page/*.js")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("the scripts are %v, %v", scripts, err)
	}
	for _, name := range scripts {
		script, err := files.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, string(script))
	}
	for _, named := range regexp.MustCompile(`(?:src|href|from|import)[= ]"([\w./-]+)"`).FindAllStringSubmatch(strings.Join(sources, "\n"), -1) {
		file := strings.TrimPrefix(named[1], "./")
		if resp, _ := request(t, http.MethodGet, url+"/"+file); resp.StatusCode != http.StatusOK || resp.Header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: got %s with %v, want 200 with nosniff", file, resp.Status, resp.Header)
		}
	}
}

func TestPageCanBeMountedUnderPrefix(t *testing.T) {
	addr, url := site(t, "handle_path /locks* {\nlock_status\n}\nhandle /wrong/* {\nlock_status\n}")
	if resp, _ := request(t, http.MethodGet, url+"/locks"); resp.StatusCode != http.StatusFound || resp.Header.Get("Location") != "./locks/" {
		t.Errorf("without a slash: %s to %s", resp.Status, resp.Header.Get("Location"))
	}
	if resp, page := request(t, http.MethodGet, url+"/locks/"); resp.StatusCode != http.StatusOK || !strings.Contains(page, "main.js") {
		t.Errorf("with a slash: %s", resp.Status)
	}
	if resp, status := request(t, http.MethodGet, url+"/locks/status"); resp.StatusCode != http.StatusOK || !strings.Contains(status, `"role":"active"`) {
		t.Errorf("status: got %s %s, want an active node", resp.Status, status)
	}
	hold(t, addr, "folder/")
	if resp, body := request(t, http.MethodGet, url+"/locks/keys/folder%2F"); resp.StatusCode != http.StatusOK {
		t.Errorf("a key that ends in a slash: %s %s", resp.Status, body)
	}
	if resp, body := request(t, http.MethodGet, url+"/wrong/"); resp.StatusCode != http.StatusNotFound || !strings.Contains(body, "use handle_path /wrong/* { lock_status }") {
		t.Errorf("where the path is not stripped: %s %s", resp.Status, body)
	}
}

func TestForceReleaseNeedsOptionAndSameOrigin(t *testing.T) {
	locks, url := site(t, "handle_path /look/* {\nlock_status\n}\nhandle_path /take/* {\nlock_status {\nforce_release\n}\n}")
	lock := hold(t, locks, "deploy/prod")
	path := fmt.Sprintf("keys/?key=deploy/prod&token=%d", lock.Token())

	if resp, key := request(t, http.MethodGet, url+"/look/keys/deploy%2Fprod"); !strings.Contains(key, `"may_force_release":false`) {
		t.Errorf("read-only page: got %s %s, want may_force_release false", resp.Status, key)
	}
	if resp, body := request(t, http.MethodDelete, url+"/look/"+path); resp.StatusCode != http.StatusForbidden {
		t.Errorf("read-only page: got %s %s, want 403", resp.Status, body)
	}
	for _, header := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}, {"Origin", "https://evil.example"}} {
		if resp, body := request(t, http.MethodDelete, url+"/take/"+path, header...); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "cross-origin request rejected") {
			t.Errorf("with %v: got %s %s, want 403", header, resp.Status, body)
		}
	}
	select {
	case <-lock.Done():
		t.Fatal("a rejected request released the lock")
	default:
	}
	if resp, key := request(t, http.MethodGet, url+"/take/keys/deploy%2Fprod"); !strings.Contains(key, `"may_force_release":true`) {
		t.Errorf("got %s %s, want may_force_release true", resp.Status, key)
	}
	if resp, body := request(t, http.MethodDelete, url+"/take/"+path, "Sec-Fetch-Site", "same-origin"); resp.StatusCode != http.StatusOK {
		t.Errorf("same origin: got %s %s, want 200", resp.Status, body)
	}
	if resp, body := request(t, http.MethodGet, url+"/look/keys/?key=deploy/prod"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("after the release: got %s %s, want 404", resp.Status, body)
	}
}

func TestUserPrefersLoginOverCertificate(t *testing.T) {
	t.Parallel()
	known := caddy.NewEmptyReplacer()
	known.Set("http.request.tls.client.subject", "CN=alice")
	r := httptest.NewRequestWithContext(context.WithValue(t.Context(), caddy.ReplacerCtxKey, known), http.MethodDelete, "/keys/deploy", http.NoBody)
	if name := user(r); name != "CN=alice" {
		t.Errorf("with a client certificate: got %q, want CN=alice", name)
	}
	known.Set("http.auth.user.id", "ops")
	if name := user(r); name != "ops" {
		t.Errorf("with a login too: got %q, want ops", name)
	}
}
