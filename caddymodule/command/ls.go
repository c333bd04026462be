package command

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const (
	defaultListLimit = 1000
	// pageSize is the number of keys per request.
	pageSize = 1000
)

const listHelp = `Lists the keys that begin with PREFIX and are held or waited for, with their holders
and numbers of waiters. On a terminal the table is shortened to fit. Keys are quoted
as described in "caddy lock query --help".

It uses one node's admin endpoint. A standby may lag by a few milliseconds.

` + adminExitHelp

const listExample = `
  caddy lock ls
  caddy lock ls orders/ --waiting
  caddy lock ls --json --limit 1000000 | jq -r .key`

func newList(sys *cli.System) *cobra.Command {
	l := &list{sys: sys, limit: defaultListLimit}
	cmd := sys.Subcommand("ls [PREFIX] [flags]", "Lists keys that are held or waited for", listHelp, listExample, l.run)
	cmd.Flags().BoolVar(&l.waiting, "waiting", false, "only keys with waiters")
	cmd.Flags().StringVar(&l.holder, "holder", "", "only keys held by the client `NAME`: its identity, ID or address")
	cmd.Flags().IntVar(&l.limit, "limit", l.limit, "maximum number of keys")
	cmd.Flags().BoolVar(&l.json, "json", false, "print a JSON object for each key, in no order")
	l.admin = addAdminFlags(cmd, sys)
	cmd.ValidArgsFunction = l.admin.completeKey
	return cmd
}

type list struct {
	sys     *cli.System
	admin   *adminClient
	waiting bool
	holder  string
	limit   int
	json    bool
}

func (l *list) run(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	switch {
	case err != nil:
		return err
	case l.limit < 1:
		return cli.UsageErrorf("--limit is %d; it must be at least 1", l.limit)
	}
	query := url.Values{"prefix": {prefix}}
	if l.waiting {
		query.Set("waiting", "true")
	}
	screen := newScreen(l.sys)
	var all []api.Lock
	var source api.Source
	more, err := l.pages(ctx, query, func(from api.Source, keys []api.Lock) error {
		source = from
		if !l.json {
			all = append(all, keys...)
			return nil
		}
		return screen.print(jsonLines(keys))
	})
	if err != nil {
		return err
	}
	if len(all) > 0 {
		slices.SortFunc(all, func(a, b api.Lock) int { return cmp.Compare(a.Raw(), b.Raw()) })
		err = screen.print(screen.table(lockRows(all)...))
	}
	if err == nil && source.WaitersIncomplete {
		l.sys.PrintStderr("a standby does not know all waiters; for the full list ask the active node " + source.Active)
	}
	if more {
		l.sys.PrintStderr("there are more keys; give a PREFIX, or a --limit above " + strconv.Itoa(l.limit))
	}
	return err
}

// pages calls visit for each page of matching keys, up to the limit. more reports whether the limit
// ended the listing.
func (l *list) pages(ctx context.Context, query url.Values, visit func(api.Source, []api.Lock) error) (more bool, err error) {
	size := pageSize
	for left := l.limit; left > 0; {
		if l.holder == "" {
			size = min(left, pageSize)
		}
		query.Set("limit", strconv.Itoa(size))
		var page api.Page
		if err := l.admin.get(ctx, "/lock/keys", query, &page); err != nil {
			return false, err
		}
		found := l.filterByHolder(page.Keys)
		if len(found) > left {
			return true, visit(page.Source, found[:left])
		}
		if err := visit(page.Source, found); err != nil || !page.More || len(page.Keys) == 0 {
			return false, err
		}
		left -= len(found)
		query.Set("after", page.After)
	}
	return true, nil
}

// filterByHolder applies --holder.
func (l *list) filterByHolder(keys []api.Lock) []api.Lock {
	if l.holder == "" {
		return keys
	}
	return slices.DeleteFunc(keys, func(k api.Lock) bool { return k.Hold == nil || !isOwner(&k.Holder, l.holder) })
}

func lockRows(locks []api.Lock) [][]cell {
	rows := [][]cell{cells("KEY", "HOLDER", "HELD", "LEFT", "WAITERS", "LONGEST")}
	for _, l := range locks {
		row := cells(cli.QuoteKey(l.Raw()), "none", "", "", "", "")
		if l.Hold != nil {
			row[1].text = printable(holderName(&l.Holder))
			row[2].text, row[3].text = formatDuration(l.HeldFor), formatDuration(l.LeaseLeft)
		}
		if l.Waiters > 0 {
			row[4].text, row[5].text = strconv.Itoa(l.Waiters), formatDuration(l.LongestWait)
		}
		rows = append(rows, row)
	}
	return rows
}
