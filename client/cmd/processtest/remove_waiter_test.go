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
