package caddymodule

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
)

// templates embed text at each position in a Caddyfile that this package parses.
var templates = []func(string) string{
	appConfig,
	func(text string) string { return routeWith("lock_guard {\n" + text + "\n}\nlock") },
	func(text string) string { return routeWith("lock " + text) },
	func(text string) string { return matcherConfig("lock " + text) },
}

// atLine matches the position at the end of a Caddyfile error.
var atLine = regexp.MustCompile(`, at Caddyfile:\d+$`)

// FuzzCaddyfile checks that parse errors name a line, that adapted configurations never fail with a
// JSON error, and that validation leaves no reference to the host.
func FuzzCaddyfile(f *testing.F) {
	for _, options := range []string{
		"max_lease 1d\nmax_keys 1000\nreconnect_grace 1500ms", "max_keys -1", "max_lease 99999999999999h", "max_lease {", "max_keys {env.X}\n}\nlock {",
		"advertise 127.0.0.1:1\npeers 127.0.0.1:1 127.0.0.1:2\nsecret \"sixteen bytes and more\"\nreplication sync\nheartbeat 5ms",
		"advertise {env.LOCK_ADVERTISE}\npeers a:1 a:1\nsecret {file.x}", "peers \"\"", "secret \\{", "advertise [::1%eth0]:7301\ninsecure_peers",
		"access {\nallow query *\nclient a {\ncertificate san.dns_names x\ncertificate fingerprint AB:CD\ntoken_sha256 00\nallow acquire a/*\n}\n}",
		"access", "access {\nallow acquire\n}", "access {\nclient\n}", "peer_tls {\nserver_name x\nclient_auth a b\ntrust_pool\n}", "peer_tls {\ntrust_pool inline {\ntrust_der x\n}\n}",
	} {
		f.Add(uint8(0), options)
	}
	for template := range templates {
		for _, text := range []string{"", "handshake_timeout 10s\nmax_connections 5", "handshake_timeout 1ns", "{\nx\n}", "x {", "\"", "<<A\nA"} {
			f.Add(uint8(template), text)
		}
	}
	f.Fuzz(func(t *testing.T, template uint8, text string) {
		config, err := adapt(templates[int(template)%len(templates)](text))
		if err != nil {
			if strings.HasPrefix(err.Error(), "parsing caddyfile tokens for ") && !atLine.MatchString(err.Error()) {
				t.Fatalf("the error has no line number: %v", err)
			}
			return
		}
		if err := validate(lockPart(t, config)); err != nil && strings.Contains(err.Error(), "json") {
			t.Fatal(err)
		}
		if n, exists := hosts.References(nodeName); exists {
			t.Fatalf("%d references to the host are left", n)
		}
	})
}

// lockPart extracts the lock app and handlers. Fuzzed text can close its block and configure any
// other part of Caddy.
func lockPart(t *testing.T, config []byte) []byte {
	t.Helper()
	type object = map[string]any
	var whole struct {
		Apps struct {
			Lock   json.RawMessage
			Layer4 struct {
				Servers map[string]struct {
					Routes []struct{ Handle []json.RawMessage }
				}
			}
		}
	}
	if err := json.Unmarshal(config, &whole); err != nil {
		t.Fatal(err)
	}
	handlers := []json.RawMessage{}
	for _, server := range whole.Apps.Layer4.Servers {
		for _, route := range server.Routes {
			for _, handler := range route.Handle {
				if bytes.Contains(handler, []byte(`"handler":"lock`)) {
					handlers = append(handlers, handler)
				}
			}
		}
	}
	apps := object{"layer4": object{"servers": object{"s": object{
		"listen": []string{":7301"}, "routes": []object{{"handle": handlers}},
	}}}}
	if lock := whole.Apps.Lock; lock != nil && !bytes.Contains(lock, []byte(`"provider":"http"`)) { // That provider would make a request.
		apps["lock"] = lock
	}
	part, err := json.Marshal(object{
		"admin": object{"disabled": true}, "apps": apps,
		"logging": object{"logs": object{"default": object{"writer": object{"output": "discard"}}}},
	})
	must(t, err)
	return part
}

// FuzzHandoff checks that only valid handoff parameters reach the node.
func FuzzHandoff(f *testing.F) {
	f.Add("to=lock-b:7301&for=30m", "")
	f.Add("for=-1", `{"to": "[::1]:7301", "for": "1d"}`)
	f.Add("%zz&to", `{"to": 1}{`)
	f.Fuzz(func(t *testing.T, query, body string) {
		node := new(fakeNode)
		a := newAdmin()
		a.node = func() (adminNode, error) { return node, nil }
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/lock/handoff", strings.NewReader(body))
		r.URL.RawQuery = query
		err := a.handoff(httptest.NewRecorder(), r)
		if failure, ok := errors.AsType[caddy.APIError](err); err != nil && (!ok || failure.HTTPStatus != http.StatusBadRequest) {
			t.Fatal(err)
		}
		got := node.got
		if to, err := parseNodeAddress(got.To); got.To != "" && (err != nil || to != got.To) || got.Keep < 0 || got.Keep > maxFailbackPause {
			t.Fatalf("the node got the invalid handoff %+v", got)
		}
	})
}
