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
func request(t *testing.T, method, url string, headers ...string) (answer *http.Response, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if answer, err = http.DefaultTransport.RoundTrip(r); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer, string(text)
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

// A missing file would break the page, and its policy blocks inline scripts and styles.
func TestPageLoadsUnderItsPolicy(t *testing.T) {
	_, url := site(t, "lock_status")
	answer, page := request(t, http.MethodGet, url+"/")
	if answer.StatusCode != http.StatusOK || answer.Header.Get("Content-Security-Policy") != policy || strings.Contains(policy, "unsafe") {
		t.Errorf("got %s with %v, want 200 with a strict policy", answer.Status, answer.Header)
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
		if answer, _ := request(t, http.MethodGet, url+"/"+file); answer.StatusCode != http.StatusOK || answer.Header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: got %s with %v, want 200 with nosniff", file, answer.Status, answer.Header)
		}
	}
}

func TestPageCanBeMountedUnderPrefix(t *testing.T) {
	addr, url := site(t, "handle_path /locks* {\nlock_status\n}\nhandle /wrong/* {\nlock_status\n}")
	if answer, _ := request(t, http.MethodGet, url+"/locks"); answer.StatusCode != http.StatusFound || answer.Header.Get("Location") != "./locks/" {
		t.Errorf("without a slash: %s to %s", answer.Status, answer.Header.Get("Location"))
	}
	if answer, page := request(t, http.MethodGet, url+"/locks/"); answer.StatusCode != http.StatusOK || !strings.Contains(page, "main.js") {
		t.Errorf("with a slash: %s", answer.Status)
	}
	if answer, status := request(t, http.MethodGet, url+"/locks/status"); answer.StatusCode != http.StatusOK || !strings.Contains(status, `"role":"active"`) {
		t.Errorf("status: got %s %s, want an active node", answer.Status, status)
	}
	hold(t, addr, "folder/")
	if answer, why := request(t, http.MethodGet, url+"/locks/keys/folder%2F"); answer.StatusCode != http.StatusOK {
		t.Errorf("a key that ends in a slash: %s %s", answer.Status, why)
	}
	if answer, why := request(t, http.MethodGet, url+"/wrong/"); answer.StatusCode != http.StatusNotFound || !strings.Contains(why, "use handle_path /wrong/* { lock_status }") {
		t.Errorf("where the path is not stripped: %s %s", answer.Status, why)
	}
}

func TestForceReleaseNeedsOptionAndSameOrigin(t *testing.T) {
	locks, url := site(t, "handle_path /look/* {\nlock_status\n}\nhandle_path /take/* {\nlock_status {\nforce_release\n}\n}")
	lock := hold(t, locks, "deploy/prod")
	path := fmt.Sprintf("keys/?key=deploy/prod&token=%d", lock.Token())

	if answer, key := request(t, http.MethodGet, url+"/look/keys/deploy%2Fprod"); !strings.Contains(key, `"may_force_release":false`) {
		t.Errorf("read-only page: got %s %s, want may_force_release false", answer.Status, key)
	}
	if answer, why := request(t, http.MethodDelete, url+"/look/"+path); answer.StatusCode != http.StatusForbidden {
		t.Errorf("read-only page: got %s %s, want 403", answer.Status, why)
	}
	for _, header := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}, {"Origin", "https://evil.example"}} {
		if answer, why := request(t, http.MethodDelete, url+"/take/"+path, header...); answer.StatusCode != http.StatusForbidden || !strings.Contains(why, "cross-origin request rejected") {
			t.Errorf("with %v: got %s %s, want 403", header, answer.Status, why)
		}
	}
	select {
	case <-lock.Done():
		t.Fatal("a rejected request released the lock")
	default:
	}
	if answer, key := request(t, http.MethodGet, url+"/take/keys/deploy%2Fprod"); !strings.Contains(key, `"may_force_release":true`) {
		t.Errorf("got %s %s, want may_force_release true", answer.Status, key)
	}
	if answer, body := request(t, http.MethodDelete, url+"/take/"+path, "Sec-Fetch-Site", "same-origin"); answer.StatusCode != http.StatusOK {
		t.Errorf("same origin: got %s %s, want 200", answer.Status, body)
	}
	if answer, body := request(t, http.MethodGet, url+"/look/keys/?key=deploy/prod"); answer.StatusCode != http.StatusNotFound {
		t.Errorf("after the release: got %s %s, want 404", answer.Status, body)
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
