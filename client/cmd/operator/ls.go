package operator

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	defaultListLimit = 1000
	// pageSize is the number of keys per request.
	pageSize = 1000
)

const listHelp = `Lists the keys that begin with PREFIX and are held or waited for, with their holders
and numbers of waiters. On a terminal the table is shortened to fit. Keys are quoted
as described in "caddylock query --help".

A key with several holders has a row for each of the first ten, or for each that
matches --holder. A name in quotes is the client's own choice, and is not verified.
A lock marked "done" belongs to a job that has ended, and waits out its --at-least.

It asks one node. A standby asks the active node.

` + cli.ExitHelp

const listExample = `
  caddylock ls
  caddylock ls orders/ --waiting
  caddylock ls --json | jq -r .key`

func newList(sys *cli.System, caddy *Caddy) *cobra.Command {
	l := &list{sys: sys, limit: defaultListLimit}
	cmd := sys.Subcommand("ls [PREFIX] [flags]", "Lists keys that are held or waited for", listHelp, listExample, l.run)
	cmd.Flags().BoolVar(&l.waiting, "waiting", false, "only keys with waiters")
	cmd.Flags().StringVar(&l.holder, "holder", "", "only keys held by the client `NAME`: its identity, name, ID or address")
	cli.WarnIfEmpty(cmd, "holder")
	cmd.Flags().IntVar(&l.limit, "limit", l.limit, "maximum number of keys; --json alone lists all")
	l.limitGiven = func() bool { return cmd.Flags().Changed("limit") }
	cmd.Flags().BoolVar(&l.json, "json", false, "print a JSON object for each key, in no order")
	l.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = l.admin.completeKey
	return cmd
}

type list struct {
	sys        *cli.System
	admin      *adminClient
	waiting    bool
	holder     string
	limit      int
	limitGiven func() bool
	json       bool
}

func (l *list) run(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	switch {
	case err != nil:
		return err
	case l.limit < 1:
		return cli.UsageErrorf("--limit is %d; it must be at least 1", l.limit)
	case l.json && !l.limitGiven():
		l.limit = math.MaxInt
	}
	query := url.Values{"prefix": {prefix}}
	if l.waiting {
		query.Set("waiting", "true")
	}
	screen := newScreen(l.sys)
	var all []adminapi.Lock
	var source adminapi.Source
	more, err := l.pages(ctx, query, func(from adminapi.Source, keys []adminapi.Lock) error {
		source = from
		if !l.json {
			all = append(all, keys...)
			return nil
		}
		for i := range keys {
			if err := l.admin.fetchRemainingHolds(ctx, &keys[i]); err != nil {
				return err
			}
		}
		return screen.print(jsonLines(keys))
	})
	if err != nil {
		return err
	}
	if len(all) > 0 {
		slices.SortFunc(all, func(a, b adminapi.Lock) int { return cmp.Compare(a.Raw(), b.Raw()) })
		err = screen.print(screen.lockTable(all))
	}
	if len(all) == 0 && l.admin.attended && screen.width > 0 {
		l.sys.PrintStderr("found no " + l.selection(prefix) + " on the server at " + l.admin.address)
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
func (l *list) pages(ctx context.Context, query url.Values, visit func(adminapi.Source, []adminapi.Lock) error) (more bool, err error) {
	size := pageSize
	if l.holder != "" {
		query.Set("holder", l.holder)
	}
	for left := l.limit; left > 0; {
		if l.holder == "" {
			size = min(left, pageSize)
		}
		query.Set("limit", strconv.Itoa(size))
		var page adminapi.Page
		if err := l.admin.get(ctx, "/lock/keys", query, &page); err != nil {
			return false, err
		}
		found, err := l.filterByHolder(ctx, page.Keys)
		if err != nil {
			return false, err
		}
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

// selection names the filters, so that an empty result does not read as an empty server.
func (l *list) selection(prefix string) string {
	text := "keys"
	if prefix != "" {
		text += " under " + strconv.Quote(prefix)
	}
	if l.holder != "" {
		text += " of the client " + strconv.Quote(l.holder)
	}
	if l.waiting {
		text += " with waiters"
	}
	return text
}

// filterByHolder applies --holder. The results describe only that client's locks, so that a script
// cannot pick up another holder's token.
func (l *list) filterByHolder(ctx context.Context, keys []adminapi.Lock) (found []adminapi.Lock, err error) {
	if l.holder == "" {
		return keys, nil
	}
	for _, key := range keys {
		if err := l.admin.fetchRemainingHolds(ctx, &key); err != nil {
			return nil, err
		}
		holds := slices.DeleteFunc(holdsOf(&key), func(h adminapi.Hold) bool { return !h.Holder.Is(l.holder) && !h.Holder.HasName(l.holder) })
		if len(holds) == 0 {
			continue
		}
		if key.HoldList != nil {
			key.Hold, key.Holds = &holds[len(holds)-1], holds
		}
		found = append(found, key)
	}
	return found, nil
}

// lockTable has the notes in a last column if they fit, so that a pipe gets one line for each holder.
func (s *screen) lockTable(locks []adminapi.Lock) string {
	var lines strings.Builder
	for i := range locks {
		lines.WriteString(holderNotes(locks[i].Raw(), holdsOf(&locks[i])))
	}

	rows := lockRows(locks)
	if !s.fits(withoutEmptyColumns(rows)) {
		dropSharedIdentity(rows, locks)
	}
	if lines.Len() == 0 {
		return s.table(rows...)
	}
	if noted := withNoteColumn(rows, locks); s.fits(noted) {
		return s.table(noted...)
	}
	return s.table(rows...) + belowTable(lines.String())
}

// dropSharedIdentity makes room for the holders' names, if all holders have the same identity. A name
// keeps its quotes, so it cannot pass for an identity.
func dropSharedIdentity(rows [][]cell, locks []adminapi.Lock) {
	var identities []string
	for i := range locks {
		for _, h := range holdsOf(&locks[i]) {
			identities = append(identities, h.Holder.Identity)
		}
	}
	identities = slices.Compact(identities)
	if len(identities) != 1 || identities[0] == "" {
		return
	}

	for _, row := range rows[1:] {
		holder := &row[1]
		holder.text = strings.TrimPrefix(holder.text, printable(identities[0])+":")
	}
}

// withNoteColumn returns a copy of the rows that lockRows has made of the locks.
func withNoteColumn(rows [][]cell, locks []adminapi.Lock) (noted [][]cell) {
	column := []string{"NOTE"}
	for i := range locks {
		notes := make([]string, len(keyRows(&locks[i])))
		for row, h := range holdsOf(&locks[i]) {
			if h.Holder.Note != "" {
				notes[row] = adminapi.NoteText(h.Holder.Note)
			}
		}
		column = append(column, notes...)
	}

	for i, row := range rows {
		noted = append(noted, slices.Concat(row, cells(column[i])))
	}
	return noted
}

func lockRows(locks []adminapi.Lock) [][]cell {
	rows := [][]cell{cells("KEY", "HOLDER", "HELD", "LEFT", "KIND", "WAITERS", "LONGEST")}
	for i := range locks {
		rows = append(rows, keyRows(&locks[i])...)
	}
	if !slices.ContainsFunc(locks, func(l adminapi.Lock) bool { return l.Hold != nil && isShared(l.Sharing) }) {
		return withoutColumn(rows, "KIND")
	}
	return rows
}

// keyRows returns a row for each listed holder of a key, and one that counts the others. The first
// row has the waiters.
func keyRows(l *adminapi.Lock) (rows [][]cell) {
	key, holds := cli.QuoteKey(l.Raw()), holdsOf(l)
	for _, h := range holds {
		rows = append(rows, cells(key, printable(holderName(&h.Holder)), formatDuration(h.HeldFor), leftText(&h), kindText(h.Sharing), "", ""))
	}
	switch others := l.Holders - len(holds); {
	case len(holds) == 0 && wire.MembersNamedBy([]byte(l.Raw())) != nil:
		rows = append(rows, cells(key, "a pool; see 'pools'", "", "", "", "", ""))
	case len(holds) == 0:
		rows = append(rows, cells(key, "none", "", "", "", "", ""))
	case others > 0 && (l.HoldList == nil || l.MoreHolds):
		rows = append(rows, cells(key, "and "+strconv.Itoa(others)+" more", "", "", "", "", ""))
	}
	if l.Waiters > 0 {
		rows[0][5].text, rows[0][6].text = strconv.Itoa(l.Waiters), formatDuration(l.LongestWait)
	}
	return rows
}
