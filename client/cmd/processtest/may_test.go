//go:build unix

package processtest

import (
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestProcessMayQueriesRunningNode(t *testing.T) {
	o := newOperator(t)
	out, _ := o.wantAdmin(cli.ExitOK, "may", "team-a", "acquire", "x")
	wantParts(t, out, "yes: team-a may acquire x: there are no access rules")
	_, stderr := o.wantAdmin(cli.ExitUsage, "may", "team-a", "take", "x")
	wantParts(t, stderr, `unknown operation "take"; use one of acquire, keep, release, query`)
	completed, _, _ := o.finish(o.caddy("__complete", "lock", "may", "team-a", ""))
	wantParts(t, completed, "acquire\nkeep\nrelease\nquery\n:4\n")
}
