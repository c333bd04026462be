package operator

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/keypattern"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const poolsHelp = `Shows how full each pool is, who has which member and for how long, which holders are
disconnected, on which members jobs have failed, and who waits and why. With PREFIX, it
shows the pools that have a member with that prefix.

A disconnected holder need not be dead. A reservation has no connection, and nor has
a holder that renews over HTTP.

The server stores no pools. The active node knows one from its first caller until it
has been unused for ten minutes, or for a day after a job has failed.

Without --json, a very long list is cut. If PREFIX matches no pool in it, the exit code
is 70.

` + cli.ExitHelp

const poolsExample = `
  caddylock pools
  caddylock pools gpu/ --json`

// maxPools is the most pools that the server lists.
const maxPools = "1000"

var errOnlyActiveKnowsPools = cli.ExitErrorf(cli.ExitUnavailable,
	"only the active node knows the pools, and it did not answer this standby; try again, or ask it with --address")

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
	fetch := p.admin.pools
	if p.json {
		fetch = p.admin.allPools
	}
	all, err := fetch(ctx)
	if err != nil {
		return err
	}

	name := poolNameOf(prefix)
	selected := slices.DeleteFunc(all.Pools, func(pool adminapi.Pool) bool {
		hasPrefix := func(m adminapi.PoolMember) bool { return strings.HasPrefix(m.Raw(), prefix) }
		return pool.Name != name && !slices.ContainsFunc(pool.Members, hasPrefix)
	})

	if len(selected) == 0 && all.More {
		return p.admin.unlistedPool(prefix)
	}
	if len(selected) == 0 && all.WaitersIncomplete { // A standby has answered from its copy.
		return errOnlyActiveKnowsPools
	}

	screen := newScreen(p.sys)
	if p.json {
		return screen.print(jsonLines(selected))
	}
	switch {
	case len(all.Pools) == 0:
		p.sys.PrintStderr("no pool is known; the active node learns of a pool from its next caller")
	case len(selected) == 0:
		p.sys.PrintStderr("no such pool has had a caller lately")
	}

	var texts []string
	for i := range selected {
		texts = append(texts, screen.describePool(&selected[i]))
	}
	return screen.print(strings.Join(texts, "\n"))
}

// pools fetches the list of pools. It warns once if the list is cut, because whatever the command then says
// about pools and their waiters may be incomplete.
func (a *adminClient) pools(ctx context.Context) (all adminapi.Pools, err error) {
	err = a.get(ctx, "/lock/pools", url.Values{"limit": {maxPools}}, &all)
	if all.More && !a.poolsCut {
		a.poolsCut = true
		a.sys.PrintStderr("warning: the server lists only its first " + cli.Count(len(all.Pools), "pool", "pools") + ", so other pools and their waiters are missing here")
	}
	return all, err
}

// allPools is like pools, but never returns a cut list.
func (a *adminClient) allPools(ctx context.Context) (all adminapi.Pools, err error) {
	query := url.Values{"limit": {maxPools}}
	if err := a.get(ctx, "/lock/pools", query, &all); err != nil || !all.More {
		return all, err
	}

	// That list begins with the pools that have waiters. They change, so pages are in the order of the names.
	all.Pools = nil
	for all.More {
		var page adminapi.Pools
		query.Set("after", all.After)
		if err := a.get(ctx, "/lock/pools", query, &page); err != nil {
			return all, err
		}
		if page.WaitersIncomplete {
			return all, errOnlyActiveKnowsPools
		}
		all.Pools, all.More, all.After = append(all.Pools, page.Pools...), page.More, page.After
	}
	return all, nil
}

// unlistedPool returns the error for a name or prefix that matches no pool of a cut list.
func (a *adminClient) unlistedPool(text string) error {
	return cli.ExitErrorf(cli.ExitOther, "cannot tell whether a pool matches %q, because the list is cut; '%s ls' shows the held members and the queues", text, a.sys.Name)
}

// poolNameEnd matches the end of the name of a pool with several members.
var poolNameEnd = regexp.MustCompile(`\{(\d+\.\.\d+|[^{}]*,[^{}]*|\d+ keys #\w+)\}$`)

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

// poolNameOf returns the name of the pool whose members a pattern lists, such as "gpu/{0..1}" for
// "gpu/{1,0}". It returns any other text unchanged.
func poolNameOf(pattern string) string {
	keys, _ := keypattern.Keys(pattern) // An invalid pattern has no keys.
	members := wire.MembersOf(keys, 0)
	if len(members) < 2 || wire.CheckPool(members, 1) != nil {
		return pattern
	}
	return wire.PoolName(members)
}

// keyOrPool parses the argument KEY. If it lists the members of a known pool, the result is that pool's
// name, unless a key of this very spelling is in use.
func (a *adminClient) keyOrPool(ctx context.Context, args []string) (string, error) {
	key, err := cli.OneKey(args)
	if err != nil {
		return "", err
	}
	name := poolNameOf(key)
	if name == key || !a.knowsPool(ctx, name) {
		return key, nil
	}
	if _, err := a.lock(ctx, key); err == nil {
		return key, nil
	}
	return name, nil
}

// knowsPool reports whether the server knows a pool with this name. Beyond the end of a cut list, it finds
// only a pool that has waiters.
func (a *adminClient) knowsPool(ctx context.Context, name string) bool {
	if a.poolNamed(ctx, name) != nil {
		return true
	}
	if !a.poolsCut {
		return false
	}
	lock, err := a.lock(ctx, name)
	return err == nil && len(lock.Queue) > 0 && lock.Queue[0].IsForPool()
}

// poolsOf describes the pools that have this member, each as in "gpu/{0..3}, with 2 waiters". Only the first
// may be one without waiters. It returns nil if there is none or the server cannot tell.
func (a *adminClient) poolsOf(ctx context.Context, member string) (texts []string) {
	all, _ := a.pools(ctx)
	found := slices.DeleteFunc(all.Pools, func(p adminapi.Pool) bool {
		return !slices.ContainsFunc(p.Members, func(m adminapi.PoolMember) bool { return m.Raw() == member })
	})
	for i, p := range found { // The server lists the pools with waiters first.
		if i == 0 || p.Waiters > 0 {
			texts = append(texts, printable(p.Name)+", with "+cli.Count(p.Waiters, "waiter", "waiters"))
		}
	}
	return texts
}

// poolLines adds its pools to the description of a key.
func (a *adminClient) poolLines(ctx context.Context, key string) (text string) {
	for _, pool := range a.poolsOf(ctx, key) {
		text += "pool      " + pool + "\n"
	}
	return text
}

// poolHint returns the end of an error that points from a key to its pools, or "" if it is in none.
func (a *adminClient) poolHint(ctx context.Context, key string) string {
	pools := a.poolsOf(ctx, key)
	if pools == nil {
		return ""
	}
	return fmt.Sprintf("; %s is a member of the pool %s", cli.QuoteKey(key), strings.Join(pools, ", and of "))
}

// describePool formats a pool's summary, its members and its queue.
func (s *screen) describePool(p *adminapi.Pool) string {
	use := fmt.Sprintf("%d of %d in use", p.InUse, p.Places)
	if p.Places == 0 {
		use = cli.Count(p.InUse, "holder", "holders")
	}
	text := fmt.Sprintf("%s: %s, %d waiting", printable(p.Name), use, p.Waiters)
	absences, count, isLeast := absenceLines(p.Members)
	if count > 0 {
		text += ", " + atLeast(isLeast) + cli.Count(count, "holder", "holders") + " disconnected"
	}
	text += "\n" + s.table(memberRows(p.Members)...)

	text += belowTable(absences)
	text += belowTable(memberNotes(p.Members))
	text += failureLines(p.Members)
	if len(p.Queue) > 0 {
		text += "\n" + s.queueTable(p.Queue, p.Waiters, false)
	}
	return text
}

// absenceLines has a line for each disconnected holder, and counts them. That is a lower bound if the server has
// not listed all holders.
func absenceLines(members []adminapi.PoolMember) (text string, count int, isLeast bool) {
	for _, m := range members {
		isLeast = isLeast || m.HolderCount > len(m.Holders)
		for _, h := range m.Holders {
			if h.Disconnected == nil {
				continue
			}
			label := cli.QuoteKey(m.Raw())
			if m.HolderCount > 1 {
				label += ", " + printable(holderName(&h.Holder))
			}
			text += absenceLine(label, &h)
			count++
		}
	}
	return text, count, isLeast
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
	return belowTable(text)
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
