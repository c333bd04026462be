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
