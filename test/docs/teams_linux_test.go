package docs

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

const productionPage = "docs/operate/production.md"

// asTeam returns a script that runs with only a team's variables.
func asTeam(team, script string) string {
	return fmt.Sprintf(`set -a; . "$DIR/teams/%s/client.env"; %s`, team, script)
}

// startTeams starts a cluster with the folder and the teams of the production page.
func startTeams(t *testing.T, nodes int) *reader {
	t.Helper()
	r := newTrial(t)
	args := []string{"init --team billing --team search"}
	for range nodes {
		args = append(args, ports.FreeWithOffset(t, pageOffset))
	}
	r.setUp(args...)
	r.run(`ln -s "$DIR" cluster`)
	r.repeat(asTeam("billing", "caddylock ping --ready"))
	return r
}

func TestTeamSeesItsOwnKeysAndNoOthers(t *testing.T) {
	t.Parallel()
	r := startTeams(t, 3)
	r.run("mv cluster/teams/billing/ca.pem .") // The team has only its client.env.
	r.expect(r.block(productionPage, "caddylock pools"), `(?s)"token".*held by +billing`)
	r.run("mv ca.pem cluster/teams/billing")
	r.expect("cd cluster/teams/billing\n"+r.block("docs/reference/admin-api.md", "client.env"), `"billing/invoices"`)

	// The team search also waits for a key of billing, in a pool with one of its own.
	r.run(`sed -i 's|allow acquire search/\*|& billing/gpu0|' cluster/cluster.caddyfile`)
	r.run(`for node in cluster/nodes/*; do caddy reload --config $node/Caddyfile; done`)
	for team, key := range map[string]string{"billing": "billing/gpu", "search": "search/concealed"} {
		r.run(asTeam(team, fmt.Sprintf(`for i in 0 1; do caddylock acquire --any '%s{0..1}' --lease 10m; done
			caddylock acquire %[1]s-expired --try --lease 1ms`, key)))
	}
	r.start(asTeam("search", "caddylock acquire --any '{billing/gpu0,search/concealed0}'"))
	r.repeat(as("search", "caddylock ls --waiting | grep concealed"))
	r.start(asTeam("billing", "caddylock acquire --any 'billing/gpu{0..1}'"))
	r.repeat(asTeam("billing", "caddylock ls --waiting | grep 0..1"))
	r.repeat(as("search", "caddylock history | grep concealed-expired"))

	for command, want := range map[string]string{
		"show billing/gpu0":        "billing/gpu0",
		"show 'billing/gpu{0..1}'": "billing/gpu",
		"history":                  "billing/gpu-expired",
		"history --contended":      "",
		"pools":                    "billing/gpu1",
		"ls":                       "billing/gpu1",
		"status":                   "quorum",
	} {
		for _, flags := range []string{"", " --json --address ${LOCK_STATUS_URL##*,}"} {
			if printed := r.run(asTeam("billing", "caddylock "+command+flags)); !strings.Contains(printed, want) || strings.Contains(printed, "concealed") {
				t.Errorf("%s%s: want %q and no key of another team in\n%s", command, flags, want, printed)
			}
		}
	}

	for _, command := range []string{"show search/concealed0", "show search/free", "history search/free", "denials", "force-release billing/gpu0 --yes"} {
		r.expect(asTeam("billing", "caddylock "+command+" || echo exit $?"), "^exit 77$")
	}
	r.expect(asTeam("billing", `curl -sS -w '%{http_code}' --cacert "$LOCK_TLS_CA" --oauth2-bearer $LOCK_ACCESS_TOKEN ${LOCK_STATUS_URL%%,*}/metrics`), "^404$")
}

func TestTeamsLoginOpensOnlyThePageUntilItsTokenIsReplaced(t *testing.T) {
	t.Parallel()
	r := startTeams(t, 1)
	r.expect(asTeam("billing", `ask() { curl -sS -o /dev/null -w '%{http_code} ' --cacert cluster/ca/ca.pem -u "billing:$LOCK_ACCESS_TOKEN" -X $1 "$LOCK_STATUS_URL/$2"; }
		ask GET keys; ask GET keys/search/x; ask GET metrics; ask POST locks/billing/x
		{ caddylock replace-token billing; caddy reload --config cluster/nodes/*/Caddyfile; } >/dev/null 2>&1
		ask GET keys
		. cluster/teams/billing/client.env
		ask GET keys`), "^200 403 404 401 401 200")
}

func TestTeamGetsTheFingerprintOfOnlyItsOwnCluster(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("the recipe needs OpenSSL")
	}
	r := startTeams(t, 1)
	recipe := r.block("docs/operate/status-page.md", "-fingerprint")
	want := r.run("openssl x509 -noout -fingerprint -sha256 -in cluster/nodes/*/node.pem")
	r.expect("cp cluster/teams/billing/client.env .\n"+recipe, strings.TrimSpace(want))

	r.run("caddylock init --dir other a; grep LOCK_TLS_CA_DATA other/teams/default/client.env >>client.env")
	r.expect(strings.TrimSpace(recipe)+" || echo refused", "^refused$")
}

func TestAccessIsTakenAwayDownToNoOne(t *testing.T) {
	t.Parallel()
	r := startTeams(t, 1)
	const reload = "\ncaddy reload --config cluster/nodes/*/Caddyfile"
	// revoke runs a script that must end the team's current token.
	revoke := func(team, script string) {
		t.Helper()
		r.expect(asTeam(team, "caddylock ls; caddylock run "+team+"/x -- true\n"+script+reload+`
			caddylock acquire `+team+`/x || echo acquire $?
			caddylock ls || echo ls $?`), "(?s)^acquire 77$.*^ls 77$")
	}
	revoke("search", r.block(productionPage, "remove-team"))
	revoke("billing", r.block(productionPage, "replace-token"))
	revoke("billing", "sed -i /token_sha256/d cluster/cluster.caddyfile")
	r.setUp("replace-token billing")
	revoke("billing", "caddylock remove-team billing")

	const operator = "set -a; . cluster/operator/operator.env; "
	r.run(operator + "caddylock ls")
	r.run(`sed -i '/operator admin/,/}/d' cluster/cluster.caddyfile` + reload)
	for _, command := range []string{
		"caddylock acquire x",
		"caddylock ls",
		"LOCK_STATUS_USER=prometheus LOCK_STATUS_PASSWORD_FILE=cluster/prometheus/caddylock/password caddylock force-release x --yes",
	} {
		r.expect(operator+command+" || echo exit $?", "^exit 77$")
	}
}
