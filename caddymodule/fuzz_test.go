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

// places are where an operator can write something about locks.
var places = []func(string) string{
	app,
	func(text string) string { return route("lock_guard {\n" + text + "\n}\nlock") },
	func(text string) string { return route("lock " + text) },
	func(text string) string { return matched("lock " + text) },
}

// atLine is how an error says where in the Caddyfile it is.
var atLine = regexp.MustCompile(`, at Caddyfile:\d+$`)

// FuzzCaddyfile writes a text into one of the places. It means a configuration, or there is
// an error that names the line. What it means can be loaded, or there is an error that is
// about the configuration and not about how it is encoded; nothing of it stays behind.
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
	for place := range places {
		for _, text := range []string{"", "handshake_timeout 10s\nmax_connections 5", "handshake_timeout 1ns", "{\nx\n}", "x {", "\"", "<<A\nA"} {
			f.Add(uint8(place), text)
		}
	}
	f.Fuzz(func(t *testing.T, place uint8, text string) {
		config, err := adapt(places[int(place)%len(places)](text))
		if err != nil {
			if strings.HasPrefix(err.Error(), "parsing caddyfile tokens for ") && !atLine.MatchString(err.Error()) {
				t.Fatalf("no line is named: %v", err)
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

// lockPart returns what of a configuration is about locks. A text can end the block that it
// was written into, and go on with whatever Caddy has.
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
	if lock := whole.Apps.Lock; lock != nil && !bytes.Contains(lock, []byte(`"provider":"http"`)) { // which would be asked
		apps["lock"] = lock
	}
	part, err := json.Marshal(object{
		"admin": object{"disabled": true}, "apps": apps,
		"logging": object{"logs": object{"default": object{"writer": object{"output": "discard"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return part
}

// FuzzHandoff asks for a handoff. A node is asked for one that it could do, or nothing.
func FuzzHandoff(f *testing.F) {
	f.Add("to=lock-b:7301&for=30m", "")
	f.Add("for=-1", `{"to": "[::1]:7301", "for": "1d"}`)
	f.Add("%zz&to", `{"to": 1}{`)
	f.Fuzz(func(t *testing.T, query, body string) {
		node := new(fakeNode)
		a := newAdmin()
		a.node = func() (handoffNode, error) { return node, nil }
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/lock/handoff", strings.NewReader(body))
		r.URL.RawQuery = query
		err := a.handoff(httptest.NewRecorder(), r)
		if failure, is := errors.AsType[caddy.APIError](err); err != nil && (!is || failure.HTTPStatus != http.StatusBadRequest) {
			t.Fatal(err)
		}
		asked := node.asked
		if to, err := parseNodeAddress(asked.To); asked.To != "" && (err != nil || to != asked.To) || asked.Keep < 0 || asked.Keep > maxFailbackPause {
			t.Fatalf("the node is asked for %+v", asked)
		}
	})
}
