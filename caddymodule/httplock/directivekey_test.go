package httplock

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
)

// These tests of package requestkey are here, because another test binary with Caddy is slow to link.

// keyFor returns the key of a template for a request whose placeholders {a} and {b} have these values.
func keyFor(template, a, b string) (string, error) {
	parsed, err := requestkey.Parse(template, false)
	if err != nil {
		return "", err
	}
	repl := caddy.NewReplacer()
	repl.Set("a", a)
	repl.Set("b", b)
	return parsed.Key(caddyhttp.PrepareRequest(httptest.NewRequest("GET", "/", nil), repl, nil, new(caddyhttp.Server)), repl, false)
}

func TestKeysAreReadableAndEscaped(t *testing.T) {
	t.Setenv("STAGE", "eu/prod")
	for _, c := range [][3]string{
		{"u/{a}", "josé.o_k+1@example-x.com", "u/josé.o_k+1@example-x.com"},
		{"u/{a}", "../x*#queue", "u/..%2Fx%2A%23queue"},
		{"u/{a}", "%2F \x00\r\n\xff\u202e", "u/%252F%20%00%0D%0A%FF%E2%80%AE"},
		{"u/{a}", "{env.STAGE}", "u/%7Benv.STAGE%7D"},
		{"u/{a}-{b}", "x-y", "u/x%2Dy-b-b"},
		{`{env.STAGE}/\{{a}\}`, "1", "eu/prod/{1}"},
	} {
		if got, err := keyFor(c[0], c[1], "b-b"); got != c[2] || err != nil {
			t.Errorf("%s with %q: got %q and %v, want %q", c[0], c[1], got, err, c[2])
		}
	}
}

func TestDifferentValuesGiveDifferentKeys(t *testing.T) {
	t.Parallel()
	values := []string{strings.Repeat("x", 2000), strings.Repeat("x", 2001), strings.Repeat("/", 400)}
	hashed, _ := keyFor("u/{a}", values[0], "")
	values = append(values, hashed[2:], hashed[4:])
	parts := []string{"", "2", "F", "-", "/", "%", "\xff", "\ufffd"}
	for _, first := range parts[1:] {
		for _, second := range parts {
			values = append(values, first+second)
		}
	}
	for _, template := range []string{"u/{a}/{b}", "u/{a}-{b}", "u/{a}2-F{b}"} {
		seen := make(map[string][2]string)
		for _, a := range values {
			for _, b := range values {
				key, err := keyFor(template, a, b)
				if other, twice := seen[key]; twice || err != nil || len(key) > 1000 {
					t.Fatalf("%s: %q and %q give %q and %v, as does %q", template, a, b, key, err, other)
				}
				seen[key] = [2]string{a, b}
			}
		}
	}
}

func TestMissingValueIsNoKey(t *testing.T) {
	t.Parallel()
	for name, status := range map[string]int{
		"a": 400, "http.request.header.X-Id": 400, "http.vars.id": 400, "http.request.tls.client.fingerprint": 400, "http.auth.user.id": 500,
	} {
		_, err := keyFor("u/{"+name+"}", "", "")
		if refusal, _ := errors.AsType[caddyhttp.HandlerError](err); refusal.StatusCode != status || !strings.Contains(err.Error(), name) {
			t.Errorf("{%s}: got %v, want the status %d", name, err, status)
		}
	}
}

func TestUnsafeTemplateIsRejected(t *testing.T) {
	t.Parallel()
	for template, want := range map[string]string{
		"":                           "is empty",
		"{a}/x":                      "begin it with fixed text",
		"{env.NO_SUCH_VARIABLE}/{a}": "empty or unknown",
		"u/{a}{b}":                   "no separator",
		"u/{a}2{b}":                  "no separator",
		"u/{a":                       "belongs to no placeholder",
		"u/{http.request.headers.X}": "not a placeholder",
		"u\n":                        "line break",
		strings.Repeat("u", 1020):    "shorten it",
	} {
		if _, err := requestkey.Parse(template, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", template, err, want)
		}
	}
}

// digestOf returns what a key has in place of a secret.
func digestOf(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret)))[:32] }

func TestKeyHasOnlyADigestOfACredential(t *testing.T) {
	const secret = "s3cr3t"
	l := newLab(t, "")
	digest := digestOf(secret)
	for template, want := range map[string]string{
		"k/{header.X-Api-Key}":          "k/" + digest,
		"k/{header.X-Api-Key} {;hash;}": "k/" + digest,
		"k/{header.Authorization}":      "k/" + digest,
		"k/{header.X-Auth-Key}":         "k/" + digest,
		"k/{cookie.id}":                 "k/" + digest,
		"k/{query.access_token}":        "k/" + digest,
		"k/{vars.sessionID}":            "k/" + digest,

		"k/{header.X-Tenant}":                             "k/acme",
		"k/{header.Idempotency-Key}":                      "k/42",
		"k/{header.X-Tenant}/{header.X-Api-Key}":          "k/acme/" + digest,
		"k/{header.X-Tenant}/{header.X-Api-Key} {;hash;}": "k/" + digestOf("acme") + "/" + digest,
	} {
		l.load("vars sessionID {query.access_token};lock " + template)
		_, finish := l.hold("/?access_token="+secret, "X-Api-Key", secret, "Authorization", secret, "X-Auth-Key", secret,
			"Cookie", "id="+secret, "X-Tenant", "acme", "Idempotency-Key", "42")
		if running := requestlock.Running(); len(running) != 1 || running[0].Key != want {
			t.Fatalf("%s: got %+v, want the key %s", template, running, want)
		}
		l.awaitKey(want, 1, 0)
		finish()
		l.awaitKey(want, 0, 0)
	}
	if log := l.log(); strings.Contains(log, secret) || strings.Contains(log, "option-unusual") {
		t.Error("the log has the secret, or a warning")
	}
}

func TestEverySpellingOfAHostHasOneKey(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"host": "a.example", "hostport": "a.example:8443", "host.labels.1": "a", "tls.server_name": "a.example", "header.X-Forwarded-Host": "a.example",
	} {
		template, err := requestkey.Parse("site/{http.request."+name+"}", false)
		if err != nil {
			t.Fatal(err)
		}
		hosts := []string{"a.example", "A.Example", "A.EXAMPLE."}
		if name == "host.labels.1" {
			hosts = hosts[:2] // Caddy counts the empty label after a last dot.
		}
		for _, host := range hosts {
			r, repl := httptest.NewRequest("GET", "https://"+host+":8443/", nil), caddy.NewReplacer()
			r.TLS.ServerName = host
			r.Header.Set("X-Forwarded-Host", host)
			if got, err := template.Key(caddyhttp.PrepareRequest(r, repl, nil, new(caddyhttp.Server)), repl, false); got != "site/"+want {
				t.Errorf("{%s} for %s: got %q and %v, want site/%s", name, host, got, err, want)
			}
		}
	}
	if got, _ := keyFor("u/{a}", "Ann.", ""); got != "u/Ann." {
		t.Errorf("got %q, want another value as it is", got)
	}
}
