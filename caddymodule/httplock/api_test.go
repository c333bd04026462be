package httplock

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

const apiDirectives = "handle_path /locks/* {;lock_api;}"

// apiAnswer is a response of lock_api.
type apiAnswer struct {
	Status             int `json:"-"`
	Key, Token, Detail string
	Lease              float64
	Holders, Waiters   int
	Servers            []struct{ URL string }
}

// callAPI sends a request. change may adjust it.
func (l *lab) callAPI(method, target string, change ...func(*http.Request)) (a apiAnswer) {
	l.t.Helper()
	r, err := http.NewRequest(method, "http://"+l.addr+target, http.NoBody)
	l.must(err)
	for _, apply := range change {
		apply(r)
	}
	response, err := l.client.Do(r)
	l.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	l.must(err)
	if a.Status = response.StatusCode; a.Status != http.StatusNoContent {
		l.must(json.Unmarshal(body, &a))
	}
	return a
}

// holdByAPI acquires a key, and returns the function that releases it.
func (l *lab) holdByAPI(target string) (a apiAnswer, release func()) {
	l.t.Helper()
	a = l.callAPI(http.MethodPost, target)
	return a, func() {
		l.t.Helper()
		if got := l.callAPI(http.MethodDelete, target+"?token="+a.Token); got.Status != http.StatusNoContent {
			l.t.Errorf("releasing %s: got %+v", target, got)
		}
	}
}

func TestAPITakesTheKeyAsItWasSent(t *testing.T) {
	l := newLab(t, apiDirectives+";handle_path /a/b/* {;lock_api;};handle /old/* {;uri replace /old/ /new/;lock_api;}")
	for target, key := range map[string]string{
		"/locks/deploy/prod": "deploy/prod", "/locks/a//b": "a//b", "/locks//a": "/a", "/locks//": "/", "/locks/a/": "a/",
		"/locks/a/../b": "a/../b", "/locks/./a/.": "./a/.", "/locks/a/../a/b": "a/../a/b", "/locks/a%2F%2Fb": "a//b",
		"/locks/a%2F..%2Fb": "a/../b", "/locks/..%2Flocks%2Fx": "../locks/x", "/locks/%20a%20b.+%3F%252F": " a b.+?%2F",
		"/locks/ключ//鍵": "ключ//鍵", "/LOCKS/A//b": "A//b", "/locks/a%5C..%5Cb": `a\..\b`, "/locks/locks//x": "locks//x",
		"/locks/openapi.json": "openapi.json", "/locks/%7Benv.HOME%7D": "{env.HOME}", "/a/b/c//d": "c//d", "/old/k": "new/k",
	} {
		a, release := l.holdByAPI(target)
		if _, _, held := l.node().Lock(key); !held || a.Key != key {
			t.Errorf("%s: got %+v, want a lock on %q", target, a, key)
		}
		release()
	}
	if a := l.callAPI(http.MethodGet, "/a/b/"); len(a.Servers) != 1 || a.Servers[0].URL != "/a/b" {
		t.Errorf("got %+v, want an OpenAPI file for /a/b", a)
	}
}

func TestAPIWaiterSurvivesAReloadAndEndsWithItsRequest(t *testing.T) {
	inEachProtocol(t, apiDirectives, func(t *testing.T, l *lab) {
		_, release := l.holdByAPI("/locks/k")
		defer release()
		ctx, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+l.addr+"/locks/k", strings.NewReader(`{"wait": "1h"}`))
		l.must(err)
		failed := make(chan error, 1)
		go func() {
			response, err := l.client.Do(r)
			if err == nil {
				_ = response.Body.Close()
			}
			failed <- err
		}()
		waiters := func() int { return l.callAPI(http.MethodGet, "/locks/k").Waiters }
		poll.Until(l.t, "the waiter is queued", func() bool { return waiters() == 1 })
		l.load(apiDirectives + ";header Reloaded yes")
		if got := waiters(); got != 1 {
			t.Errorf("got %d waiters after a reload, want 1", got)
		}
		if hangUp(); <-failed == nil {
			t.Error("the waiter got an answer")
		}
		poll.Until(l.t, "the waiter has left", func() bool { return waiters() == 0 })
	})
}

func TestAPIWaitDoesNotUseUpTheWriteTimeout(t *testing.T) {
	effort.SkipIfQuick(t)
	inEachProtocol(t, "", func(t *testing.T, l *lab) {
		l.global = "servers " + l.addr + " {;protocols h1 h2 h2c;timeouts {;write 2s;};}"
		l.load(apiDirectives)
		l.holdByAPI("/locks/k?lease=2100ms")

		a := l.callAPI(http.MethodPost, "/locks/k?wait=1m")
		if a.Status != http.StatusOK {
			t.Fatalf("got %+v, want the key at the end of its lease", a)
		}
		l.callAPI(http.MethodDelete, "/locks/k?token="+a.Token)
	})
}

func TestAPILoadsFromJSONAndObeysMaxLease(t *testing.T) {
	l := newLab(t, "")
	l.must(l.loadJSON(fmt.Appendf(nil, `{"admin": {"disabled": true}, "logging": {"logs": {"default": {"writer": {"output": "discard"}}}},
		"apps": {"lock": {"max_lease": "20s"}, "http": {"servers": {"s": {"listen": [%q], "routes": [{"handle": [{"handler": "lock_api"}]}]}}}}}`, l.addr)))
	a, release := l.holdByAPI("/a//b")
	if release(); a.Key != "a//b" || a.Lease != 20 {
		t.Errorf("got %+v, want a//b for 20 seconds", a)
	}
	for directive, want := range map[string]string{"lock_api now": "takes no arguments", "lock_api {;lease 1s;}": "no option 'lease'"} {
		if err := l.tryLoad(directive); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", directive, err, want)
		}
	}
}

func TestAPIAcceptsPagesOnlyUnderItsOwnNames(t *testing.T) {
	l := newLab(t, "")
	_, port, _ := strings.Cut(l.addr, ":")
	l.must(l.loadSite(fmt.Sprintf("http://locks.test:%s {;lock_api;};http://:%[1]s {;lock_api;}", port)))
	for host, want := range map[string]int{"locks.test": http.StatusConflict, "rebound.test": http.StatusForbidden} {
		a := l.callAPI(http.MethodDelete, "/k?token=1", func(r *http.Request) {
			r.Host = host + ":" + port
			r.Header.Set("Origin", "http://"+r.Host)
		})
		if a.Status != want {
			t.Errorf("%s: got %+v, want %d", host, a, want)
		}
	}
}

// The configurations are only validated, so nothing listens.
func TestOpenAPISiteIsWarnedOf(t *testing.T) {
	caddytest.ShowLogOnFailure(t)
	newLab(t, "")
	const (
		login  = "basic_auth {;ops $2a$14$aCnNGJtgVIWsPJZZ2jTj5OfRfFu1Qdc8hjvJgx5b4wAr2Vsf2.0nq;};"
		verify = "tls internal {;client_auth {;mode require_and_verify;};};"
		rules  = "access {;client ci {;token_sha256 83d7a8ae94f8f67bbb4cfd5f6cb5ed6e7ad1ee3ac8ae4b8a37fc2fcf22df5c4b;allow acquire *;};}"
	)
	for _, c := range []struct{ options, sites, event string }{
		{"", "http://127.0.0.1:PORT {;" + apiDirectives + ";}", "open-listener"},
		{"", "a.test:PORT {;" + verify + "};b.test:PORT {;lock_api;}", "open-listener"},
		{"", "a.test:PORT {;" + strings.Replace(verify, "_and_verify", "", 1) + "lock_api;}", "open-listener"},
		{"access {;allow acquire *;}", ":PORT {;lock_api;}", "open-access"},
		{rules, ":PORT {;lock_api;}", "clear-access-tokens"},
		{rules, "a.test:PORT {;lock_api;}", ""},
		{"", ":PORT {;bind 127.0.0.1;lock_api;}", ""},
		{"", ":PORT {;" + login + apiDirectives + ";}", ""},
		{"", "a.test:PORT {;" + verify + "lock_api;};b.test:PORT {;}", ""},
	} {
		_, port, _ := strings.Cut(ports.Free(t), ":") // A process warns of each address once.
		logFile := filepath.Join(platform.LogDir(t), "log")
		text := fmt.Sprintf("{;admin off;skip_install_trust;auto_https disable_redirects;log {;output file %s;};lock {;%s;};};%s", logFile, c.options, c.sites)
		adapted, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(strings.NewReplacer(";", "\n", "PORT", port).Replace(text)), nil)
		var config *caddy.Config
		if err == nil {
			err = json.Unmarshal(adapted, &config)
		}
		if err == nil {
			err = caddy.Validate(config)
		}
		if err != nil {
			t.Fatalf("%s: %v", c.sites, err)
		}
		log, _ := os.ReadFile(logFile)
		for _, event := range []string{"open-listener", "open-access", "clear-access-tokens"} {
			if strings.Contains(string(log), event) != (event == c.event) {
				t.Errorf("%s: got the log\n%s\nwant the warning %q alone", c.sites, log, c.event)
			}
		}
	}
}
