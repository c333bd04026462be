package setup

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const teamEnv, teamCA = "teams/x/client.env", "teams/x/ca.pem"

func (d desk) wantCAData(text string) {
	d.t.Helper()
	wantParts(d.t, d.files()[teamEnv], "\nLOCK_TLS_CA_DATA="+base64.StdEncoding.EncodeToString([]byte(text))+"\n")
}

func TestClientEnvFollowsAChangeOfCA(t *testing.T) {
	t.Parallel()
	next := newDesk(t, "init b").files()[caFile]
	for _, command := range []string{"renew-certs", "upgrade-folder"} {
		for trusted, want := range map[string]string{next: next, next + next: next + next, strings.Repeat(next, 200): ""} {
			d := newDesk(t, "init a --team x", "replace-token x")
			d.wantCAData(d.files()[caFile])

			d.write(teamCA, trusted)
			d.run(command, cli.ExitOK, "their new client.env")
			d.wantCAData(want)
		}
	}
}

func TestOnlyANewCAAsksForARestartOfTheTeamsPrograms(t *testing.T) {
	t.Parallel()
	wantNoRestart := func(d desk, command string) {
		if out := d.run(command, cli.ExitOK); strings.Contains(out, "restart") {
			t.Errorf("%s asks for a restart:\n%s", command, out)
		}
	}
	wantNoRestart(newEarlierDesk(t), "upgrade-folder")

	d, next := newDesk(t, "init a --team x"), newDesk(t, "init b").files()
	for name, text := range d.files() {
		if strings.HasPrefix(name, "ca/") {
			d.write(name, next[name])
		} else if strings.HasSuffix(name, "/ca.pem") {
			d.write(name, text+next[caFile])
		}
	}
	d.run("upgrade-folder", cli.ExitOK, "3. Have the teams restart", "before a node gets a certificate")
	d.run("renew-certs", cli.ExitOK, "must restart now")
	wantNoRestart(d, "renew-certs")
}

func TestClientEnvGetsCADataOnlyFromAnUpgradeAndIfItUsesTheCA(t *testing.T) {
	t.Parallel()
	for trust, command := range map[string]string{
		"LOCK_TLS=true":                   "upgrade-folder",
		"LOCK_TLS_CA=/etc/company-ca.pem": "upgrade-folder",
		"LOCK_TLS_CA=/etc/x/ca.pem":       "renew-certs",
	} {
		d := newDesk(t, "init a --team x")
		want := "LOCK_ADDR=a\nLOCK_STATUS_URL=https://a:7311\n" + trust + "\n"
		d.write(teamEnv, want)
		d.run(command, cli.ExitOK)
		if got := d.files()[teamEnv]; got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestPrintedReloadAlsoAppliesAChangedCA(t *testing.T) {
	t.Parallel()
	newDesk(t, "init localhost").run("add-team x", cli.ExitOK, "caddy reload --config ", " --force\n")
}
