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

const poolsHelp = `Shows how full each pool is, who has which member and for how long, on which members
jobs have failed, and who waits and why. With PREFIX, it shows the pools that have a
member with that prefix.

The server stores no pools. The active node knows one from its first caller until it
has been unused for ten minutes, or for a day after a job has failed.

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

// poolOf returns a pool that has this member, and prefers one with waiters. It returns nil if there is none or
// the server cannot tell.
func (a *adminClient) poolOf(ctx context.Context, member string) *adminapi.Pool {
	all, _ := a.pools(ctx)
	for i, p := range all.Pools {
		if slices.ContainsFunc(p.Members, func(m adminapi.PoolMember) bool { return m.Raw() == member }) {
			return &all.Pools[i]
		}
	}
	return nil
}

// poolLine adds the waiters of a pool to the description of its member. p may be nil.
func poolLine(p *adminapi.Pool) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("pool      %s, with %s\n", printable(p.Name), cli.Count(p.Waiters, "waiter", "waiters"))
}

// describePool formats a pool's summary, its members and its queue.
func (s *screen) describePool(p *adminapi.Pool) string {
	use := fmt.Sprintf("%d of %d in use", p.InUse, p.Places)
	if p.Places == 0 {
		use = cli.Count(p.InUse, "holder", "holders")
	}
	text := fmt.Sprintf("%s: %s, %d waiting\n", printable(p.Name), use, p.Waiters) + s.table(memberRows(p.Members)...)

	text += failureLines(p.Members)
	if len(p.Queue) > 0 {
		text += "\n" + s.queueTable(p.Queue, p.Waiters, false)
	}
	return text
}

// failureLines has a line for each member on which jobs have recently failed.
func failureLines(members []adminapi.PoolMember) (text string) {
	for _, m := range members {
		f := m.Failures
		if f == nil {
			continue
		}
		text += fmt.Sprintf("%s: %d of %s failed, the last at %s", cli.QuoteKey(m.Raw()), f.Failed, cli.Count(f.Runs, "recent job", "recent jobs"), localTime(f.Last))
		if f.ExitCode != 0 {
			text += fmt.Sprint(" with exit code ", f.ExitCode)
		}
		text += "\n"
	}
	if text == "" {
		return ""
	}
	return "\n" + text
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
