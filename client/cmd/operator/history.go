package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const historyHelp = `Tells what happened to KEY, to a pool, or to all keys, oldest first. The causes of a wait follow it, the longest first: a holder, an earlier waiter, an outage, or unknown.

On a terminal, it prints sentences. Redirected output is a table with these events:

  granted, timed-out, cancelled  a long wait ended, or one with a note timed out
  dropped                        a waiter lost its place in an outage
  skipped                        --try found a key held for long, or had a note
  already-ran                    --try found it kept after a finished run
  run, failed                    a job with --at-least or a monitored key ended,
                                 or one with a note failed
  released                       a lock was released at a prompt, or had a note
  deadlock                       this wait was part of a possible deadlock
  expired, forced                a lease ran out, or an operator ended it
  doubt                          a node noticed that it may have lost locks

With both --since and --until, it prints every record that overlaps that span. With --json, or with --until alone, it selects by a record's end, so adjacent exports share none. A time is local unless it names a zone, as in "03:00 UTC" or "monday 03:00 Europe/Berlin". After a --since that names a time or a day, --until 03:15 is the next 03:15.

Any node answers for the whole cluster. The last lines say when the history begins, when no node could grant locks, and which times are unknown. If there are over 100 records, repeats are folded into one line, unless you pass --limit or --json.

` + cli.ExitHelp

const historyExample = `
  caddylock history nightly-sync --since 12h
  caddylock history 'gpu/{0..3}' --since 'monday 02:50' --until 03:15
  caddylock history --note customer-4711
  caddylock history --contended
  caddylock history --json | jq -r 'select(.event == "run").machine'`

// historyPage is the most records that one response may have.
const historyPage = 1000

func newHistory(sys *cli.System, caddy *Caddy) *cobra.Command {
	h := &history{sys: sys}
	cmd := sys.Subcommand("history [KEY] [flags]", "Lists past waits, runs, expiries and forced releases", historyHelp, historyExample, h.run)
	cmd.Flags().Var(&h.since, "since", "go back only this far, such as 12h, 03:00, yesterday, monday or 2025-01-31T22:00:00Z")
	cmd.Flags().Var(&h.until, "until", "stop at this time, or now; it takes the same values as --since, and includes all of a day or a minute")
	cmd.Flags().StringVar(&h.note, "note", "", "print only the records with this `text` in their note; it is case-sensitive and no pattern")
	cmd.Flags().IntVar(&h.limit, "limit", 100, "print at most this many records or keys; --json alone prints all")
	cmd.Flags().BoolVar(&h.contended, "contended", false, "list the keys with the most waiting in the last hour and day, apart from candidates")
	cmd.Flags().BoolVar(&h.json, "json", false, "print a JSON object for each record, or one for --contended")
	h.given = cmd.Flags().Changed
	h.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = h.admin.completeKey
	return cmd
}

type history struct {
	sys             *cli.System
	admin           *adminClient
	since, until    pastValue
	note            string
	limit           int
	contended, json bool
	// given reports whether the user has passed a flag.
	given func(flag string) bool
}

func (h *history) run(ctx context.Context, args []string) error {
	if h.json && !h.given("limit") {
		h.limit = math.MaxInt
	}
	now := time.Now()
	h.until.follow(&h.since, now)
	switch invalid := wire.CheckNote(h.note); {
	case h.limit < 1:
		return cli.UsageErrorf("--limit is %d; it must be at least 1", h.limit)
	case h.note == "" && h.given("note"):
		return cli.UsageErrorf("--note is empty; leave it out to see all records")
	case invalid != nil:
		return cli.UsageErrorf("invalid --note: %v", invalid)
	case h.contended && (len(args) > 0 || h.since.ago != 0 || h.until.ago != 0 || h.note != ""):
		return cli.UsageErrorf("--contended covers all keys in the last hour and day; leave out the key, --since, --until and --note")
	case h.since.ago != 0 && h.until.ago != 0 && h.until.end(now).Before(h.since.time(now)):
		return cli.UsageErrorf("--until is %s, which is before --since, %s", localTime(h.until.time(now)), localTime(h.since.time(now)))
	case h.contended:
		return h.printContended(ctx)
	}
	query := url.Values{}
	if len(args) > 0 {
		key, err := h.admin.keyOrPool(ctx, args)
		if err != nil {
			return err
		}
		query.Set("key", key)
	}
	if h.since.ago != 0 {
		query.Set("since", h.since.String())
	}
	if h.until.ago != 0 {
		query.Set("until", h.until.endString())
	}
	// A person wants all that went on during the span. Exports select by the end, so that adjacent ones share no record.
	if h.since.ago != 0 && h.until.ago != 0 && !h.json {
		query.Set("overlap", "true")
	}
	if h.note != "" {
		query.Set("note", h.note)
	}

	past, err := h.fetch(ctx, query)
	if err == nil && past.More && !h.given("limit") {
		query.Set("fold", "true")
		past, err = h.fetch(ctx, query)
	}
	if err != nil {
		return err
	}
	return h.printRecords(ctx, query.Get("key"), past)
}

// fetch returns the newest records up to the limit, oldest first.
func (h *history) fetch(ctx context.Context, query url.Values) (*adminapi.History, error) {
	query = maps.Clone(query)
	var records []adminapi.Record
	var coverage adminapi.Coverage
	var outages []adminapi.Stretch
	for {
		var page adminapi.History
		query.Set("limit", strconv.Itoa(min(h.limit-len(records), historyPage)))
		if err := h.admin.get(ctx, "/lock/history", query, &page); err != nil {
			return nil, err
		}
		if len(page.Unanswered) >= len(coverage.Unanswered) { // A node may miss only one of the pages.
			coverage, outages = page.Coverage, page.Outages
		}

		records = append(records, page.Records...)
		if !page.More || len(page.Records) == 0 || len(records) >= h.limit {
			slices.Reverse(records)
			page.Records, page.Coverage, page.Outages = records, coverage, outages
			return &page, nil
		}
		query.Set("before", strconv.FormatUint(page.Before, 10))
	}
}

func (h *history) printRecords(ctx context.Context, key string, past *adminapi.History) (err error) {
	if len(past.Records) == 0 {
		h.printGaps(past) // First, or the reader would conclude that nothing has happened.
		h.explainEmpty(ctx, key, past)
		return nil
	}

	switch screen := newScreen(h.sys); {
	case h.json:
		err = screen.print(jsonLines(past.Records))
	case screen.width > 0:
		err = screen.print(screen.story(key, past.Records))
	default:
		err = screen.print(screen.table(recordRows(past.Records)...))
	}
	switch {
	case slices.ContainsFunc(past.Records, func(r adminapi.Record) bool { return r.OtherNotes > 0 }):
		h.remark("repeats are folded; pass --limit to see each record, or --note to find one note")
	case slices.ContainsFunc(past.Records, func(r adminapi.Record) bool { return r.Repeats > 0 }):
		h.remark("repeats are folded; pass --limit to see each record")
	}
	if past.More {
		h.remark("there are older records; raise --limit to see them, or pass an earlier --until")
	}
	h.printGaps(past)
	return err
}

// printGaps says what the answer lacks, and what it would lack without one of its nodes.
func (h *history) printGaps(past *adminapi.History) {
	if !past.ThinnedUntil.IsZero() {
		h.remark("some records up to " + localTime(past.ThinnedUntil) + " were dropped, the most frequent ones first")
	}
	coverage, end := past.Coverage, h.until.end(past.Now)
	coverage.Unknown = slices.DeleteFunc(slices.Clone(coverage.Unknown), func(g adminapi.Gap) bool { return h.until.ago != 0 && g.From.After(end) })
	h.printCoverage(&coverage, h.since.ago)
	for _, line := range outageLines(past) {
		h.remark(line)
	}
	for _, node := range past.Uncopied {
		h.remark(printable(node.Text))
	}
}

func (h *history) printContended(ctx context.Context) (err error) {
	var most adminapi.MostContended
	if err := h.admin.get(ctx, "/lock/history/contended", url.Values{"limit": {strconv.Itoa(min(h.limit, historyPage))}}, &most); err != nil {
		return err
	}
	switch screen := newScreen(h.sys); {
	case h.json:
		return screen.print(string(cli.JSONLine(most)))
	case len(most.Day) == 0:
		h.remark("no wait is recorded for the last day")
	default:
		header := [][]cell{cells("LAST", "KEY", "TOTAL WAIT", "WAITS", "LONGEST", "TIMED OUT")}
		err = screen.print(screen.table(slices.Concat(header, contentionRows("hour", most.Hour), contentionRows("day", most.Day))...))
	}
	h.printCoverage(&most.Coverage, day)
	return err
}

func (h *history) printCoverage(c *adminapi.Coverage, since time.Duration) {
	for _, line := range coverageLines(c, since) {
		h.remark(line)
	}
}

func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

func recordRows(records []adminapi.Record) [][]cell {
	rows := [][]cell{cells("ENDED", "KEY", "EVENT", "FOR", "CLIENT", "NOTE")}
	for i := range records {
		r := &records[i]
		if r.Event == "doubt" {
			rows = append(rows, cells(localTime(r.Until), "-", r.Event, "", "", printable(r.Cause)))
			continue
		}

		event, length := cmp.Or(r.Outcome, r.Event), formatDuration(r.For)
		if r.Result == "failed" {
			event = r.Result
		}
		if r.Event == "wait" && r.By != "" {
			event = "removed"
		}
		if r.WasDropped() {
			event = "dropped"
		}
		if r.Event == "skipped" {
			length = ""
		}
		rows = append(rows, clientRow(cells(localTime(r.Until), cli.QuoteKey(r.Raw()), printable(event), length), &r.Who, recordNote(r)))
		if r.Repeats > 0 {
			rows = append(rows, repeatsRow(r))
		}
		rows = append(rows, causeRows(r)...)
	}
	return rows
}

// causeRows returns the rows below an acquire. A hold has its whole length there.
func causeRows(r *adminapi.Record) (rows [][]cell) {
	if r.Behind != nil {
		rows = append(rows, clientRow(cells("", "", "  behind", ""), r.Behind, "an earlier waiter; the holders left room"))
	} else if b := r.BlockedBy; b != nil && b.Who != nil && r.IsForPool() {
		rows = append(rows, clientRow(cells("", "", "  blocked by", ""), b.Who, printable(b.Text)))
	}

	holds := slices.Concat(r.PoolHolders, r.Holders)
	for i := range r.Causes {
		holds = append(holds, r.Causes[i].Holds...)
	}
	sort.SliceStable(holds, func(i, j int) bool { return holds[i].Token < holds[j].Token })
	holds = slices.CompactFunc(holds, func(a, b adminapi.PastHold) bool { return a.Token == b.Token })
	for _, hold := range holds {
		note := holdNote(&hold)
		if hold.Member != nil && hold.Member.Raw() != r.Raw() { // It must not read as a hold of the key above.
			note = "on " + cli.QuoteKey(hold.Member.Raw()) + ", " + note
		}
		rows = append(rows, clientRow(cells("", "", "  held by", formatDuration(hold.Until.Sub(hold.From))), &hold.Holder, note))
	}
	if more := r.HolderCount - len(holds); more > 0 {
		rows = append(rows, cells("", "", "  held by", "", "at least "+cli.Count(more, "other", "others"), ""))
	}

	for _, c := range r.Causes {
		hasRow := r.Behind != nil && c.Who != nil && *c.Who == *r.Behind
		if c.Reason != adminapi.PartHeld && !hasRow {
			rows = append(rows, cells("", "", "  "+printable(c.Reason), formatDuration(c.For), "", causeText(r, &c)))
		}
	}
	return rows
}

func repeatsRow(r *adminapi.Record) []cell {
	return cells("", "", "  repeats", "", fmt.Sprintf("%d since %s", r.Repeats, localTime(r.RepeatsSince)), foldedOthers(r))
}

// foldedOthers says how many other keys, clients and notes a folded record stands for, or returns "".
func foldedOthers(r *adminapi.Record) string {
	var others []string
	if r.OtherKeys > 0 {
		others = append(others, cli.Count(r.OtherKeys, "other key", "other keys"))
	}
	if r.OtherClients > 0 {
		others = append(others, cli.Count(r.OtherClients, "other client", "other clients"))
	}
	if r.OtherNotes > 0 {
		others = append(others, cli.Count(r.OtherNotes, "other note", "other notes"))
	}
	if others == nil {
		return ""
	}
	if last := len(others) - 1; last > 1 {
		others = []string{strings.Join(others[:last], ", "), others[last]}
	}
	return "with " + strings.Join(others, " and ")
}

// similarNotes keeps a record's note from standing for the acquires that the record only counts.
func similarNotes(r *adminapi.Record) string {
	if r.Who.Note == "" {
		return ""
	}
	return " (their notes are not recorded)"
}

func recordNote(r *adminapi.Record) string {
	var notes []string
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	note(r.Result == "ok", "succeeded")
	note(r.ExitCode != 0, fmt.Sprint("exit code ", r.ExitCode))
	note(r.Event == "run", "on "+printable(r.Machine))
	note(r.Event == "deadlock", "possibly; waited in a circle")
	note(r.KeptFor > 0, "key kept for "+formatDuration(r.KeptFor))
	note(r.By != "", "by "+printable(r.By))
	if r.IsForPool() {
		notes = append(notes, "wanted "+printable(r.Wants.Text))
	}
	note(r.Place > 1, fmt.Sprint("in place ", r.Place))
	note(r.Waiters > 0, cli.Count(r.Waiters, "waiter", "waiters"))
	note(r.Similar > 0, fmt.Sprintf("and %d similar%s", r.Similar, similarNotes(r)))
	if r.ShortenedBy != nil {
		notes = append(notes, "shortened by "+ownerText(r.ShortenedBy))
	}
	if r.ReleasedBy != nil {
		notes = append(notes, "ended by "+ownerText(r.ReleasedBy))
	}
	note(r.Unconfirmed, unconfirmed)
	note(r.Who.Note != "", "note: "+adminapi.NoteText(r.Who.Note))
	return strings.Join(notes, ", ")
}

func holdNote(h *adminapi.PastHold) string { return holdEnd(h) + adminapi.NoteClause(h.Holder.Note) }

func holdEnd(h *adminapi.PastHold) string {
	switch h.End {
	case "held":
		return "still held then"
	case "kept":
		return "kept after its run on " + printable(h.Machine)
	}
	return printable(h.End) + " at " + h.Until.Local().Format(time.TimeOnly)
}

func contentionRows(window string, keys []adminapi.Contention) (rows [][]cell) {
	for _, c := range keys {
		rows = append(rows, cells(window, cli.QuoteKey(c.Raw()), formatDuration(c.TotalWait), strconv.Itoa(c.Waits),
			formatDuration(c.LongestWait), strconv.Itoa(c.TimedOut)))
	}
	return rows
}

// remark prints a line about the answer to standard error. At a terminal it wraps like the answer.
func (h *history) remark(text string) {
	width := newScreen(h.sys).width
	if width == 0 {
		h.sys.PrintStderr(text)
		return
	}
	_, _ = fmt.Fprintln(h.sys.Stderr, wrapLine(h.sys.Name+" history: "+printable(text), width))
}
