package command

import (
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/caddytest"
)

const teamRules = `"access":{"allow":{"acquire":["{identity}/*"]},"clients":[{"name":"team-a","token_sha256":["{env.NOT_SET_HERE}"],"max_keys":3}],` +
	`"operators":[{"name":"anna","users":["{env.NOT_SET_HERE}"],"allow":{"look":["*"]}}]}`

func TestProcessMayReadsConfigFile(t *testing.T) {
	t.Parallel()
	home := caddytest.NewHome(t)
	json, caddyfile := home.Path("new.json"), home.Path("Caddyfile")
	for file, text := range map[string]string{
		json: `{"apps":{"lock":{` + teamRules + `}}}`,
		caddyfile: "{\n\tlock {\n\t\taccess {\n\t\t\tallow acquire {identity}/*\n\t\t\tclient team-a {\n\t\t\t\ttoken_sha256 {env.NOT_SET_HERE}\n" +
			"\t\t\t\tmax_keys 3\n\t\t\t}\n\t\t}\n\t}\n}\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, stderr := caddyLock(t, home, cli.ExitOK, "may", "team-a", "acquire", "team-a/x", "--config", file)
		if out != "yes: team-a may acquire team-a/x: 'allow acquire {identity}/*' for all clients\nquota: 3 keys\n" || stderr != "" {
			t.Errorf("%s: got stdout %q and stderr %q, want yes with the rule and quota", file, out, stderr)
		}
		out, stderr = caddyLock(t, home, cli.ExitNo, "may", "anonymous", "acquire", "team-a/x", "--config", file)
		if out != "no: anonymous may not acquire team-a/x: no rule allows it\n" || stderr != "" {
			t.Errorf("%s: got stdout %q and stderr %q, want no", file, out, stderr)
		}
		out, _ = caddyLock(t, home, cli.ExitNo, "may", "team-a", "query", "x", "--json", "--config", file)
		wantPart(t, out, `"identity":"team-a","op":"query","key":"x","allowed":false`)
	}
	for words, want := range map[string]string{
		"may team-a acquire":                                      "expected a client, an operation and a key, such as 'team-a acquire deploy/prod', not 2 arguments",
		"may team-b acquire x --config " + json:                   `the access rules have no client "team-b"; use one of team-a, anonymous`,
		"may a query x --config none.json":                        "reading the configuration: ",
		"may a query x --address a --config x.json":               "--address and --config cannot be combined",
		"may a query x --adapter caddyfile":                       "--adapter requires --config",
		"may a query x --config " + caddyfile + " --adapter json": `unknown adapter "json"; use caddyfile`,
	} {
		_, stderr := caddyLock(t, home, cli.ExitUsage, strings.Fields(words)...)
		wantPart(t, stderr, want)
	}
}
