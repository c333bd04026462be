package httplock

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
)

// These tests of package requestkey are here, because another test binary with Caddy is slow to link.

// keyFor returns the key of a template for a request whose placeholders {a} and {b} have these values.
func keyFor(template, a, b string) (string, error) {
	parsed, err := requestkey.Parse(template, requestkey.Hashing{})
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
		if _, err := requestkey.Parse(template, requestkey.Hashing{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", template, err, want)
		}
	}
}

func TestEverySpellingOfAHostHasOneKey(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"host": "a.example", "hostport": "a.example:8443", "host.labels.1": "a", "tls.server_name": "a.example", "header.X-Forwarded-Host": "a.example",
	} {
		template, err := requestkey.Parse("site/{http.request."+name+"}", requestkey.Hashing{})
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

func TestRepeatedValueOfTheKeyGets400(t *testing.T) {
	const lock = "lock k/{query.id}/{header.x-tenant}/{header.X-Forwarded-For}/{header.Forwarded};respond 204"
	inEachProtocol(t, lock, func(t *testing.T, l *lab) {
		send := func(query string, more ...string) *call {
			return l.get("/?"+query, append([]string{"X-Tenant", "a", "X-Forwarded-For", "192.0.2.1", "Forwarded", "for=192.0.2.1"}, more...)...)
		}
		for _, query := range []string{"id=1&id=2", "id=1&id=1", "id=1&id=", "id&id=1", "id=1&x=2&%69d=3", "id=1&id=2;", "id=1&id=%zz"} {
			if got := send(query).want(400).body; !strings.Contains(got, "repeats a value") {
				t.Errorf("%s: got %q", query, got)
			}
		}
		send("id=1", "X-Tenant", "b").want(400)
		send("id=1", "x-tenant", "").want(400)

		for _, query := range []string{"id=1,2", "id=1&tag=a&tag=b", "id=1&ids=2&Id=3&x=id", "id=1&next=%2F%3Fa%26id%3D2"} {
			send(query).want(204)
		}
		send("id=1", "X-Forwarded-For", "192.0.2.2", "Forwarded", "for=192.0.2.2", "Accept", "a/b", "Accept", "c/d").want(204)
	})
}

func TestNeitherARewriteNorAPreflightExcusesARepeatedValue(t *testing.T) {
	l := newLab(t, "lock /orders/* order/{query.id};rewrite * /?id={path.1}&{query};respond 204")
	l.get("/orders/7").want(204)
	l.get("/orders/7?id=8").want(400)
	l.send("OPTIONS", "/orders/7?id=8", nil, "Origin", "https://app.example.com", "Access-Control-Request-Method", "POST").want(400)
}
