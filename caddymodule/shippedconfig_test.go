package caddymodule

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// uncomment enables commented-out options, each from the line with its name to the end of that
// comment.
func uncomment(t *testing.T, config string, names ...string) string {
	t.Helper()
	lines := strings.Split(config, "\n")
	for _, name := range names {
		i := slices.IndexFunc(lines, func(line string) bool {
			text, commented := strings.CutPrefix(strings.TrimLeft(line, "\t"), "# ")
			return commented && strings.HasPrefix(text, name)
		})
		if i < 0 {
			t.Fatalf("the example has no '# %s'", name)
		}
		for ; strings.HasPrefix(strings.TrimLeft(lines[i], "\t"), "#"); i++ {
			lines[i] = strings.Replace(strings.Replace(lines[i], "#", "", 1), " ", "", 1)
		}
	}
	return strings.Join(lines, "\n")
}

// wantValidWith checks that a Caddyfile is valid, and that its JSON contains each part.
func wantValidWith(t *testing.T, config string, parts ...string) {
	t.Helper()
	adapted, err := adapt(config)
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
	for _, part := range parts {
		if !strings.Contains(string(adapted), part) {
			t.Errorf("the Caddyfile adapts to\n%s\nwant it to contain %s", adapted, part)
		}
	}
	if err := validate(adapted); err != nil {
		t.Errorf("%v in\n%s", err, config)
	}
}

func TestUncommentedExampleIsValid(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_SECRET", secretText)
	t.Setenv("OPS_PASSWORD_HASH", "$2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu")
	file, err := os.ReadFile("../caddyfile.example")
	must(t, err)
	config := uncomment(t, string(file),
		"journal ", "advertise ", "replication ", "access {", ":7302 ", "basic_auth ", "lock-a.example.com ")
	wantValidWith(t, config, `"journal":"fsync"`, `"advertise":"lock-a.example.com:7302"`,
		`"secret":["{env.LOCK_SECRET}"]`, `"peer_tls":{`, `"replication":"quorum"`, `":7302"`, `"http_basic"`, `"users":["ops"]`, `"lock_status"`)
}

func TestDefaultsOfTheReferenceAreValidTogether(t *testing.T) {
	freshDirs(t)
	page, err := os.ReadFile("../docs/reference/configuration.md")
	must(t, err)
	options := "advertise 127.0.0.1:7301\npeers 127.0.0.1:7301 127.0.0.1:7302\nsecret " + secretText
	var fields []string
	for _, name := range []string{
		"max_lease", "max_keys", "max_waiters_per_key", "max_waiters", "max_connections", "max_key_bytes",
		"max_outbox", "long_wait", "max_history", "reconnect_grace", "client_timeout", "event_loop", "journal",
		"shutdown_timeout", "replication", "heartbeat", "failure_timeout", "failback_delay",
	} {
		row := regexp.MustCompile("(?m)^\\| `" + name + "` \\| `(\\w+)`").FindSubmatch(page)
		if row == nil {
			t.Fatalf("the reference has no default for %s", name)
		}
		options += "\n" + name + " " + string(row[1])
		fields = append(fields, `"`+name+`"`)
	}
	wantValidWith(t, appConfig(options), fields...)
}

// The example leaves these options to the manual, and the reference has no default to copy for them.
func TestManualShowsOptionsWithoutDefaults(t *testing.T) {
	freshDirs(t)
	files := newSnippetFixtures(t)
	all := snippets(t)
	find := func(part string) string {
		i := slices.IndexFunc(all, func(s snippet) bool {
			return strings.HasPrefix(s.position, "../docs/") && strings.Contains(s.text, part)
		})
		if i < 0 {
			t.Fatalf("no snippet of the manual has %q", part)
		}
		return files.provide(all[i].text)
	}
	cluster := "advertise lock-a.example.com:7302\npeers lock-a.example.com:7302 lock-b.example.com:7302\nsecret " + secretText
	wantValidWith(t, appConfig(cluster+"\n"+find("client_auth /")), `"peer_tls":{"trust_pool":{`, `"client_certificate_file"`)
	wantValidWith(t, find("token_sha256 "), `"token_sha256"`)
	wantValidWith(t, find("monitor "), `"monitor"`)
	wantValidWith(t, find("\t\tforce_release\n"), `"force_release"`)
}

func TestExampleOfDirectiveIsValid(t *testing.T) {
	freshDirs(t)
	file, err := os.ReadFile("../docs/examples/model-server.caddyfile")
	must(t, err)
	must(t, validateCaddyfile(string(file)))
}

// The module packaging/check tests the other files in that directory.
func TestPackagedConfigurationsAreValid(t *testing.T) {
	freshDirs(t)
	for _, file := range []string{"Caddyfile", "service.caddyfile"} {
		config, err := os.ReadFile("../packaging/" + file)
		must(t, err)
		if err := validateCaddyfile(string(config)); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
