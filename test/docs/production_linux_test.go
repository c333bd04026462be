package docs

import (
	"strings"
	"testing"
)

func TestOperatorsCrontabIsSilentUntilACertificateEndsOrTheClusterStops(t *testing.T) {
	t.Parallel()
	r := startTeams(t, 1)
	r.run("mv cluster/operator .") // On another machine, the paths in operator.env lead nowhere.
	check := strings.Replace(r.cronCommand(productionPage, "--check"), "/srv", r.home, 1)
	r.expect(check, noOutput)

	r.run("caddylock renew-certs --valid-for 1h")
	r.repeat(check + " 2>&1 | grep certificate-expiring")

	r.run("caddy stop --config cluster/nodes/*/Caddyfile")
	r.repeat(check + " 2>&1 | grep 'no node .* answers\\|cannot reach'")
}
