package docs

import (
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

// merge adds a global block's options to a Caddyfile.
func merge(caddyfile, options string) string {
	return strings.Replace(caddyfile, "{\n", strings.TrimSuffix(options, "}\n"), 1)
}

func TestReadmeTakesFirstLock(t *testing.T) {
	t.Parallel()
	const locked = `^locked with token \d+$`
	r := newQuickReader(t)
	r.startServer()
	r.expect(r.block("README.md", "./caddylock run"), locked)
	r.expect(regexp.MustCompile(`(?m)^caddylock run .*`).FindString(r.block("docs/start/install.md", "apt install")), locked)
}

func TestReadmeCurlExcludesReadmeCommand(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	if r.run("command -v curl || true") == "" {
		t.Skip("curl is not installed")
	}
	site := "http://" + ports.Free(t)
	r.startServer(site + " {\nbind 127.0.0.1\nlock_api\n}\n")

	curl, _, _ := strings.Cut(r.block("README.md", "curl -X POST"), "\n")
	r.expect(strings.Replace(curl, "https://locks.example.com", site, 1), `"key":"deploy/prod"`)
	try := strings.Replace(r.block("README.md", "./caddylock run"), " -- ", " --try -- ", 1)
	r.expect("set +e\n"+try+"echo exit $?", "^exit 75$")
}

func TestSharedLocksPageRuns(t *testing.T) {
	t.Parallel()
	const page = "docs/use/shared-locks.md"
	r := newReader(t)
	r.startServer()
	r.expect(r.block(page, "--shared"), `held by backup .*\nrefused with 75\nwriting$`)
	r.expect(r.block(page, "--limit"), `(encoding [a-d]\n){4}`)
	r.expect(r.block(page, "--and"), `^billing/bob has \d+, billing/alice has \d+$`)
}

func TestConfigurationPageRuns(t *testing.T) {
	t.Parallel()
	const page = "docs/reference/configuration.md"
	r := newReader(t)
	r.save("Caddyfile", merge(r.block(page, "layer4"), r.block(page, "max_lease 1h")))
	r.expect(r.block(page, "caddy start"), "^Valid configuration$")
}

func TestJSONConfigurationServesWithItsOption(t *testing.T) {
	t.Parallel()
	const page = "docs/reference/configuration.md"
	r := newReader(t)
	r.save("caddy.json", r.block(page, `"apps"`))
	r.expect(r.block(page, "--config caddy.json"), `^\S+ active$`)
	r.expect("caddylock acquire a --lease 1h", `^\d+$`)
	r.expect("! caddylock acquire b --lease 2h", "max_lease")
}

func TestAccessPageRuns(t *testing.T) {
	t.Parallel()
	const page = "docs/operate/access.md"
	r := newReader(t)
	server := r.block("docs/reference/configuration.md", "layer4")
	r.save("Caddyfile", merge(server, r.block(page, "client deploy")))
	r.expect(r.block(page, "caddy start"), "^locked$")

	r = newReader(t)
	r.env = append(r.env, "TEAM_B_TOKEN_SHA256="+strings.Repeat("b", 64), "JANITOR_TOKEN_SHA256="+strings.Repeat("c", 64))
	r.save("Caddyfile", merge(server, r.block(page, "client team-a")))
	r.run("caddy start")
	for line := range strings.Lines(r.block(page, "caddylock may")) {
		command, answer, _ := strings.Cut(strings.TrimSpace(line), "# ")
		r.expect("set +e; "+command+"; echo exit $?", "^exit "+map[string]string{"yes": "0", "no": "1"}[answer]+"$")
	}
}

func TestTLSAndRevocationPagesRun(t *testing.T) {
	t.Parallel()
	const tls = "docs/operate/tls.md"
	r := newReader(t)
	r.save("Caddyfile", readFile(t, repository, "packaging/caddyfiles/tls-internal.caddyfile"))
	r.run("caddy start")
	r.expect(r.block(tls, "caddylock run demo"), "^locked$")

	if !strings.Contains(r.run("openssl req -help || true"), "-CAkey") {
		t.Skip("the remaining steps need OpenSSL 3")
	}
	mutual := readFile(t, repository, "packaging/caddyfiles/mtls.caddyfile")
	r.run(r.block(tls, "openssl req"))
	r.save("Caddyfile", mutual)
	r.expect(r.block(tls, "--cert"), "^locked$")

	r.save("crl.cnf", r.block(tls, "default_ca"))
	r.run(r.block(tls, "-gencrl") + "cp clients-crl.pem /etc/caddy")
	r.save("Caddyfile", merge(mutual, r.block(tls, "crl_file")))
	r.expect("set +e\n"+r.block(tls, "--cert")+"echo exit $?", "(?s)revoked.*^exit 77$")
}
