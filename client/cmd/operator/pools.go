package operator

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const poolsHelp = `Shows how full each pool is, who has which member and for how long, and who waits.
With PREFIX, it shows the pools that have a member with that prefix.

The server stores no pools. The active node knows one from its first caller until it
has been unused for ten minutes.

` + adminExitHelp

const poolsExample = `
  caddylock pools
  caddylock pools gpu/ --json`

// maxPools is the most pools that the server lists.
const maxPools = "1000"

func newPools(sys *cli.System, caddy *Caddy) *cobra.Command {
	p := &pools{sys: sys}
	cmd := sys.Subcommand("pools [PREFIX] [flags]", "Shows who has which member of each pool", poolsHelp, poolsExample, p.run)
	cmd.Flags().BoolVar(&p.json, "json", false, "print a JSON object for each pool")
	p.admin = addAdminFlags(cmd, sys, caddy)
	return cli.AcceptPoolNames(cmd)
}

type pools struct {
	sys   *cli.System
	admin *adminClient
	json  bool
}

func (p *pools) run(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	if err != nil {
		return err
	}
	all, err := p.admin.pools(ctx)
	if err != nil {
		return err
	}

	if all.More {
		p.sys.PrintStderr("warning: the server lists only its first " + maxPools + " pools")
	}
	selected := slices.DeleteFunc(all.Pools, func(pool adminapi.Pool) bool {
		hasPrefix := func(m adminapi.PoolMember) bool { return strings.HasPrefix(m.Raw(), prefix) }
		return pool.Name != prefix && !slices.ContainsFunc(pool.Members, hasPrefix)
	})

	screen := newScreen(p.sys)
	if p.json {
		return screen.print(jsonLines(selected))
	}
	if len(selected) == 0 {
		p.sys.PrintStderr("no such pool has had a caller lately")
	}

	var texts []string
	for i := range selected {
		texts = append(texts, screen.describePool(&selected[i]))
	}
	return screen.print(strings.Join(texts, "\n"))
}

func (a *adminClient) pools(ctx context.Context) (all adminapi.Pools, err error) {
	err = a.get(ctx, "/lock/pools", url.Values{"limit": {maxPools}}, &all)
	return all, err
}

// poolNamed returns the pool whose name is key, or nil if there is none or the server cannot tell.
func (a *adminClient) poolNamed(ctx context.Context, key string) *adminapi.Pool {
	if !strings.HasSuffix(key, "}") {
		return nil
	}

	all, _ := a.pools(ctx)
	if i := slices.IndexFunc(all.Pools, func(p adminapi.Pool) bool { return p.Name == key }); i >= 0 {
		return &all.Pools[i]
	}
	return nil
}

// describePool formats a pool's summary, its members and its queue.
func (s *screen) describePool(p *adminapi.Pool) string {
	use := fmt.Sprintf("%d of %d in use", p.InUse, p.Places)
	if p.Places == 0 {
		use = cli.Count(p.InUse, "holder", "holders")
	}
	text := fmt.Sprintf("%s: %s, %d waiting\n", printable(p.Name), use, p.Waiters) + s.table(memberRows(p.Members)...)

	if len(p.Queue) > 0 {
		text += "\n" + s.table(withoutColumn(waiterRows(p.Queue), "KIND")...)
	}
	if more := p.Waiters - len(p.Queue); more > 0 {
		text += fmt.Sprintf("and %d more\n", more)
	}
	return text
}

func memberRows(members []adminapi.PoolMember) [][]cell {
	rows := [][]cell{cells("MEMBER", "HOLDER", "HELD", "LEFT")}
	for _, m := range members {
		key := cli.QuoteKey(m.Raw())
		for _, h := range m.Holders {
			rows = append(rows, clientRow(cells(key), &h.Holder, formatDuration(h.HeldFor), leftText(&h)))
		}

		switch more := m.HolderCount - len(m.Holders); {
		case m.HolderCount == 0:
			rows = append(rows, cells(key, "free", "", ""))
		case more > 0:
			rows = append(rows, cells(key, fmt.Sprintf("and %d more", more), "", ""))
		}
	}
	return rows
}
