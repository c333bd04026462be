//go:build unix

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const teamRules = `"access":{"allow":{"acquire":["{identity}/*"]},"clients":[{"name":"team-a","token_sha256":["{env.NOT_SET_HERE}"],"max_keys":3}],` +
	`"operators":[{"name":"anna","users":["{env.NOT_SET_HERE}"],"allow":{"look":["*"]}}]}`

func TestProcessMayQueriesRunningNode(t *testing.T) {
	o := newOperator(t)
	out, _ := o.wantAdmin(cli.ExitOK, "may", "team-a", "acquire", "x")
	wantParts(t, out, "yes: team-a may acquire x: there are no access rules")
	_, stderr := o.wantAdmin(cli.ExitUsage, "may", "team-a", "take", "x")
	wantParts(t, stderr, `unknown operation "take"; use one of acquire, keep, release, query`)
	completed, _, _ := o.finish(o.caddy("__complete", "lock", "may", "team-a", ""))
	wantParts(t, completed, "acquire\nkeep\nrelease\nquery\n:4\n")
}

func TestProcessMayReadsConfigFile(t *testing.T) {
	s := newShell(t)
	json, caddyfile := filepath.Join(s.dir, "new.json"), filepath.Join(s.dir, "Caddyfile")
	for file, text := range map[string]string{
		json: `{"apps":{"lock":{` + teamRules + `}}}`,
		caddyfile: "{\n\tlock {\n\t\taccess {\n\t\t\tallow acquire {identity}/*\n\t\t\tclient team-a {\n\t\t\t\ttoken_sha256 {env.NOT_SET_HERE}\n" +
			"\t\t\t\tmax_keys 3\n\t\t\t}\n\t\t}\n\t}\n}\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, stderr := s.want(cli.ExitOK, "may", "team-a", "acquire", "team-a/x", "--config", file)
		if out != "yes: team-a may acquire team-a/x: 'allow acquire {identity}/*' for all clients\nquota: 3 keys\n" || stderr != "" {
			t.Errorf("%s: got stdout %q and stderr %q, want yes with the rule and quota", file, out, stderr)
		}
		out, stderr = s.want(cli.ExitNo, "may", "anonymous", "acquire", "team-a/x", "--config", file)
		if out != "no: anonymous may not acquire team-a/x: no rule allows it\n" || stderr != "" {
			t.Errorf("%s: got stdout %q and stderr %q, want no", file, out, stderr)
		}
		out, _ = s.want(cli.ExitNo, "may", "team-a", "query", "x", "--json", "--config", file)
		wantParts(t, out, `"identity":"team-a","op":"query","key":"x","allowed":false`)
	}
	for words, want := range map[string]string{
		"may team-a acquire":                                      "expected a client, an operation and a key, such as 'team-a acquire deploy/prod', not 2 arguments",
		"may team-b acquire x --config " + json:                   `the access rules have no client "team-b"; use one of team-a, anonymous`,
		"may a query x --config none.json":                        "reading the configuration: ",
		"may a query x --address a --config x.json":               "--address and --config cannot be combined",
		"may a query x --adapter caddyfile":                       "--adapter requires --config",
		"may a query x --config " + caddyfile + " --adapter json": `unknown adapter "json"; use caddyfile`,
	} {
		_, stderr := s.want(cli.ExitUsage, strings.Fields(words)...)
		wantParts(t, stderr, want)
	}
}
