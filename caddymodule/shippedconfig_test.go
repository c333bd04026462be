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

func TestUncommentedExampleIsValid(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_SECRET", secretText)
	t.Setenv("OPS_PASSWORD_HASH", sampleValue("OPS_PASSWORD_HASH"))
	file, err := os.ReadFile("../caddyfile.example")
	must(t, err)
	ca := newAuthority(t)
	cert, key := ca.files(ca.issue("lock-a.example.com"))
	config := uncomment(t, string(file),
		"max_lease ", "max_keys ", "max_connections ", "max_key_bytes ", "max_outbox ", "reconnect_grace ", "client_timeout ",
		"max_connection_age ", "monitor ", "access ", "advertise ", "secret ", "peer_tls ", "trust_pool ", "client_auth ", "replication ", "heartbeat ",
		"shutdown_timeout ", "unix//run/caddy/lock.sock", ":7302 ", "status.example.com ", "lock.example.com ")
	for _, oldnew := range [][2]string{
		{"/etc/caddy/peers-ca.pem", ca.certFile()},
		{"/etc/caddy/lock-a.pem", cert},
		{"/etc/caddy/lock-a-key.pem", key},
	} {
		if !strings.Contains(config, oldnew[0]) {
			t.Fatalf("the example has no %s", oldnew[0])
		}
		config = strings.ReplaceAll(config, oldnew[0], oldnew[1])
	}
	adapted, err := adapt(config)
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
	for _, part := range []string{`"advertise":"lock-a.example.com:7302"`, `"secret":["{env.LOCK_SECRET}"]`, `"peer_tls":{"trust_pool":{`, `"client_certificate_file"`, `"failback_delay"`, `":7302"`, `"token_sha256"`} {
		if !strings.Contains(string(adapted), part) {
			t.Errorf("the example adapts to\n%s\nwant it to contain %s", adapted, part)
		}
	}
	if err := validate(adapted); err != nil {
		t.Errorf("validating the example: %v", err)
	}
}

// The example's access rules would deny the directive's key, so this test leaves them out.
func TestExampleOfDirectiveIsValid(t *testing.T) {
	freshDirs(t)
	file, err := os.ReadFile("../caddyfile.example")
	must(t, err)
	must(t, validateCaddyfile(uncomment(t, string(file), "llm.example.com ")))
}

// The module packaging/check tests the other files in that directory.
func TestPackagedConfigurationsAreValid(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_SECRET", secretText)
	t.Setenv("NAMESPACE", "default")
	image, err := os.ReadFile("../packaging/Caddyfile")
	must(t, err)
	service, err := os.ReadFile("../packaging/service.caddyfile")
	must(t, err)
	objects, err := os.ReadFile("../packaging/kubernetes.yaml")
	must(t, err)
	mapped := regexp.MustCompile(`(?s)\n  Caddyfile: \|\n(.*?)\n---\n`).FindSubmatch(objects)
	if mapped == nil {
		t.Fatal("kubernetes.yaml has no Caddyfile")
	}
	for _, node := range []string{"caddylock-0", "caddylock-2"} {
		t.Setenv("NODE", node)
		for _, config := range []string{string(image), string(service), strings.ReplaceAll("\n"+string(mapped[1]), "\n    ", "\n")} {
			err := validateCaddyfile(config)
			if err != nil {
				t.Errorf("%v in\n%s", err, config)
			}
		}
	}
}
