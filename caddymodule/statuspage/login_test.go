package statuspage

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/platform"
)

func TestWarnsOfUnprotectedForceRelease(t *testing.T) {
	caddytest.ShowLogOnFailure(t)
	warnedListeners.Clear() // A process warns of each address once.
	const page = "lock_status {\nforce_release\n}\n"
	const login = "basic_auth {\nops $2a$14$aCnNGJtgVIWsPJZZ2jTj5OfRfFu1Qdc8hjvJgx5b4wAr2Vsf2.0nq\n}\n"
	const certificates = "tls internal {\nclient_auth {\nmode require_and_verify\n}\n}\n"
	for what, c := range map[string]struct {
		site   string
		warned bool
	}{
		"no login":                   {":8101 {\n" + page + "}\n", true},
		"no login, with a name":      {"https://a.test:8102 {\n" + page + "}\n", true},
		"a login for something else": {":8103 {\n" + strings.Replace(login, "basic_auth", "basic_auth /files/*", 1) + page + "}\n", true},
		"no force_release":           {":8104 {\nlock_status\n}\n", false},
		"a login":                    {":8105 {\n" + login + page + "}\n", false},
		"a login, with a name":       {"https://a.test:8106 {\n" + login + page + "}\n", false},
		"a login for the page":       {":8107 {\n" + strings.Replace(login, "basic_auth", "basic_auth /locks/*", 1) + "handle_path /locks/* {\n" + page + "}\n}\n", false},
		"a login in the block":       {":8108 {\nhandle_path /locks/* {\n" + login + page + "}\n}\n", false},
		"forward_auth":               {":8109 {\nforward_auth localhost:9 {\nuri /\n}\n" + page + "}\n", false},
		"certificates":               {"https://a.test:8110 {\n" + certificates + page + "}\n", false},
		"loopback only":              {"http://127.0.0.1:8111 {\nbind 127.0.0.1\n" + page + "}\n", false},
		"a login in another block":   {":8112 {\nhandle /files/* {\n" + login + "}\nhandle {\n" + page + "}\n}\n", true},
	} {
		log := filepath.Join(platform.LogDir(t), "log")
		adapted, err := adapt("{\nadmin off\nskip_install_trust\nauto_https disable_redirects\nlog {\noutput file " + log + "\n}\n}\n" + c.site)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		var config *caddy.Config
		if err := json.Unmarshal(adapted, &config); err != nil {
			t.Fatal(err)
		}
		if err := caddy.Validate(config); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		text, _ := os.ReadFile(log)
		if strings.Contains(string(text), "anyone who can open the status page") != c.warned {
			t.Errorf("%s: want a warning: %t, with the log\n%s", what, c.warned, text)
		}
	}
}
