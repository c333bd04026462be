//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessOperatorFindsAndRemovesTheWaiterThatStallsAPool(t *testing.T) {
	o := newOperator(t)
	awaitPool := func(text string) {
		poll.Until(t, text, func() bool { return strings.Contains(o.expectAdmin(0, "pools"), text) })
	}
	o.want(1, "run", "--any", "gpu/{0..2}", "--", "false")
	o.want(0, "acquire", "gpu/0", "--name", "repair", "--lease", "1h")
	big := o.start("run --any gpu/{0..2} --take 3 --name big -- true")
	awaitPool("1 waiting")
	second := o.start("run --any gpu/{0..2} --name small -- true")
	third := o.start("run --any gpu/{0..2} --name small -- true")
	awaitPool("3 waiting")

	o.expectAdmin(0, "pools", "gpu/0: 1 of 1 recent job failed", "with exit code 1",
		`turn 1: 2 free; gpu/0 is held by "repair@`, `turns 2-3: behind "big@`, `which wants 3 of gpu/{0..2}`)
	o.expectAdmin(0, "show gpu/0", "gpu/{0..2}, with 3 waiters")
	o.expectAdmin(cli.ExitNotHeld, "force-release gpu/{0..2} --yes", "is a pool", "remove-waiter")

	o.expectAdmin(cli.ExitUsage, "remove-waiter gpu/0 gpu/1 gpu/2 big", "in quotes")
	o.expectAdmin(cli.ExitUsage, "remove-waiter gpu/{0..2} big", "--yes")
	o.expectAdmin(cli.ExitRefused, "remove-waiter gpu/{0..2} small --yes", "fits 2 waiters")
	o.expectAdmin(cli.ExitNotHeld, "remove-waiter gpu/{0..2} nobody --yes", "not among the waiters")
	o.expectAdmin(cli.ExitNotHeld, "remove-waiter gpu/{0..2} 0123456789ab", "no such waiter")
	o.expectAdmin(0, "remove-waiter gpu/{0..2} big --yes", `"big@`, "in place 1 for 3 of gpu/{0..2}")

	o.wantExit(big, cli.ExitRefused)
	o.wantExit(second, 0)
	o.wantExit(third, 0)
	o.expectAdmin(0, "history gpu/{0..2}", "removed", "wanted 3 of gpu/{0..2}")
	o.expectAdmin(0, "force-release gpu/0 --yes", "returns to the pool gpu/{0..2}")
}

func TestProcessMemberOrListOfMembersLeadsToThePool(t *testing.T) {
	o := newOperator(t)
	o.expectAdmin(0, "pools", "no pool is known")
	o.block()
	big := o.enqueue("gpu/{0..2}", 1, "run --any gpu/2 gpu/0 gpu/1 --take 3 --name big -- true")
	small := o.enqueue("gpu/{0,2}", 1, "run --any gpu/0 gpu/2 --name small -- true")

	for _, command := range []string{
		"show gpu/0", "force-release gpu/0 --yes", "remove-waiter gpu/0 big --yes", "remove-waiter gpu/0 0123456789ab",
	} {
		out := o.expectAdmin(cli.ExitNotHeld, command, "gpu/0 is a member of the pool gpu/{0,2}, with 1 waiter, and of gpu/{0..2}, with 1 waiter")
		if strings.Contains(out, "no waiters") {
			t.Errorf("%s: got %q, although two jobs wait for the key", command, out)
		}
	}
	o.expectAdmin(cli.ExitNotHeld, "remove-waiter gpu/1 big --yes", "gpu/1 is a member of the pool gpu/{0..2}", "pass the pool's name as KEY")

	o.expectAdmin(0, "pools gpu/{2,1,0}", "gpu/{0..2}: 1 of 3 in use")
	o.expectAdmin(0, "show gpu/{2,1,0}", "gpu/{0..2}: 1 of 3 in use")
	o.expectAdmin(cli.ExitNotHeld, "force-release gpu/{0,1,2} --yes", "is a pool")
	o.want(0, "acquire", "gpu/{1,0,2}", "--name", "literal", "--lease", "1h")
	o.expectAdmin(0, "force-release gpu/{1,0,2} --yes", `"literal@`)

	o.expectAdmin(0, "remove-waiter gpu/{0,1,2} big --yes", `"big@`)
	o.wantExit(big, cli.ExitRefused)
	o.wantExit(small, 0)
	o.expectAdmin(0, "history gpu/{0,1,2}", "removed")
}
