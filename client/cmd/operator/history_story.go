package operator

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// At a terminal the history is told in sentences. They wrap, where a table would have to cut the names.

const (
	// margin is the room for the time of day, and lengthWidth the room for the length of a cause.
	margin      = "          "
	lengthWidth = 6
	// minSentenceWidth keeps sentences readable in a very narrow terminal.
	minSentenceWidth = 20
)

// story tells records under their dates.
type story struct {
	screen *screen
	// key is the key that the user asked about, which the sentences leave out.
	key  string
	text strings.Builder
}

func (s *screen) story(key string, records []adminapi.Record) string {
	t := &story{screen: s, key: key}
	date := ""
	var members []string
	for i := range records {
		r := &records[i]
		members = append(members, cli.QuoteKey(r.Raw()))
		if i+1 < len(records) && isSameGrant(r, &records[i+1]) {
			continue
		}

		if ended := r.Until.Local().Format(time.DateOnly); ended != date {
			date = ended
			t.text.WriteString(s.paint(strong, date) + "\n")
		}
		t.tell(r, strings.Join(members, ", "))
		members = nil
	}
	return t.text.String()
}

// isSameGrant reports whether two records are about members that one acquire got together.
func isSameGrant(a, b *adminapi.Record) bool {
	granted := a.Outcome == "granted" && b.Outcome == "granted"
	return granted && a.IsForPool() && a.Who == b.Who && a.For == b.For && a.Repeats == b.Repeats
}

// line wraps text to the right of head.
func (t *story) line(head, text string) {
	wrapped := wrapLine(text, max(minSentenceWidth, t.screen.width-len(head)))
	t.text.WriteString(head + strings.ReplaceAll(wrapped, "\n", "\n"+strings.Repeat(" ", len(head))) + "\n")
}

func (t *story) item(length, text string) {
	t.line(fmt.Sprintf("%s%*s  ", margin, lengthWidth, length), text)
}

func (t *story) tell(r *adminapi.Record, keys string) {
	head := r.Until.Local().Format(time.TimeOnly) + "  "
	if r.Event == "doubt" {
		t.line(head, "locks may have been lost (doubt): "+printable(r.Cause))
		return
	}
	clauses := slices.Concat([]string{nameOf(&r.Who) + " " + t.action(r, keys)}, remarks(r))
	t.line(head, strings.Join(clauses, ", ")+adminapi.NoteClause(r.Who.Note))

	for i := range r.Causes {
		t.item(formatDuration(r.Causes[i].For), causeText(r, &r.Causes[i]))
	}
	if r.Causes == nil {
		t.tellHolders(r)
	}
	if r.Repeats > 0 {
		t.line(margin, strings.TrimSuffix(fmt.Sprintf("and %d more like it since %s, %s", r.Repeats, localTime(r.RepeatsSince), foldedOthers(r)), ", "))
	}
}

func nameOf(o *adminapi.Owner) string {
	if o.ClientName == "" {
		return ownerText(o)
	}
	return printable(clientLabel(o))
}

// action returns what a record's client did.
func (t *story) action(r *adminapi.Record, keys string) string {
	length, object := formatDuration(r.For), keys
	if r.Raw() == t.key && !r.IsForPool() {
		object = "it"
	}

	result := map[string]string{"ok": " and succeeded", "failed": " and failed"}[r.Result]
	switch r.Event {
	case "wait":
		return waitAction(r, object)
	case "skipped":
		if r.Outcome == "already-ran" {
			return "skipped " + object + ", because the job had already run"
		}
		return "skipped " + object
	case "deadlock":
		return fmt.Sprintf("had waited %s for %s in a possible deadlock", length, object)
	case "run":
		return fmt.Sprintf("ran %s for %s%s", object, length, result)
	case "expired":
		return fmt.Sprintf("held %s for %s, until its lease expired", object, length)
	case "forced":
		return fmt.Sprintf("held %s for %s, until it was force-released%s", object, length, byOperator(r))
	}
	return fmt.Sprintf("held %s for %s%s", object, length, result)
}

func waitAction(r *adminapi.Record, object string) string {
	waited, got := "waited "+formatDuration(r.For), "the lock"
	if r.IsForPool() {
		waited, got = waited+" for "+printable(r.Wants.Text), object
	} else if object != "it" {
		waited, got = waited+" for "+object, "it"
	}

	switch {
	case r.Outcome == "granted":
		return waited + " and got " + got
	case r.Outcome == "timed-out":
		return waited + " and timed out"
	case r.By != "":
		return waited + " and was removed" + byOperator(r)
	case r.WasDropped():
		return waited + " and lost its place in an outage"
	}
	return waited + " and gave up"
}

func byOperator(r *adminapi.Record) string {
	if r.By == "" {
		return ""
	}
	return " by " + printable(r.By)
}

func remarks(r *adminapi.Record) (list []string) {
	add := func(applies bool, text string) {
		if applies {
			list = append(list, text)
		}
	}
	if r.ReleasedBy != nil {
		list = append(list, "until "+nameOf(r.ReleasedBy)+" released it")
	}
	add(r.Event == "run" && r.Result == "", "outcome unknown")
	add(r.ExitCode != 0, fmt.Sprint("with exit code ", r.ExitCode))
	add(r.Event == "run" && !strings.Contains(nameOf(&r.Who), r.Machine), "on "+printable(r.Machine))
	add(r.KeptFor > 0, "key kept for "+formatDuration(r.KeptFor))
	add(r.Place > 1, fmt.Sprint("in place ", r.Place))
	add(r.Waiters > 0, "with "+cli.Count(r.Waiters, "waiter", "waiters"))
	if r.ShortenedBy != nil {
		list = append(list, "shortened by "+nameOf(r.ShortenedBy))
	}
	add(r.Similar > 0, fmt.Sprintf("as did %d more%s", r.Similar, similarNotes(r)))
	add(r.Unconfirmed, unconfirmed)
	return list
}

const unconfirmed = "unconfirmed: the node lost its majority, and may have taken this back"

func causeText(r *adminapi.Record, c *adminapi.Cause) string {
	text := printable(c.Text)
	if c.Who == nil {
		return text + causeTimes(r, c)
	}

	text += " " + nameOf(c.Who)
	if len(c.Holds) == 1 && r.From.Sub(c.Holds[0].From) >= time.Second {
		text += " since " + timeNear(c.Holds[0].From, r.Until)
	}
	if c.Detail != "" {
		text += ", " + printable(c.Detail)
	}
	return text + adminapi.NoteClause(c.Who.Note)
}

// causeTimes says when an outage or an unknown time was, so that the user can search the logs.
func causeTimes(r *adminapi.Record, c *adminapi.Cause) string {
	if len(c.Times) == 0 || c.Reason == adminapi.PartHeld || c.Reason == adminapi.PartBehind {
		return ""
	}
	from, until := timeNear(c.Times[0].From, r.Until), timeNear(c.Times[len(c.Times)-1].Until, r.Until)
	switch {
	case len(c.Times) > 1:
		return " at times between " + from + " and " + until
	case c.Reason == adminapi.PartUnknown && c.Times[0].From.Equal(r.From):
		return " before " + until
	}
	return " from " + from + " to " + until
}

// timeNear formats a time, with its date unless that is the date of other.
func timeNear(t, other time.Time) string {
	return strings.TrimPrefix(localTime(t), other.Local().Format(time.DateOnly)+" ")
}

// tellHolders is for a record without causes: one that did not wait, or is from an earlier release.
func (t *story) tellHolders(r *adminapi.Record) {
	if r.Behind != nil {
		t.item("", "behind "+nameOf(r.Behind)+", an earlier waiter"+adminapi.NoteClause(r.Behind.Note))
	} else if r.BlockedBy != nil && r.IsForPool() {
		t.item("", "at its end: "+printable(r.BlockedBy.Text))
	}

	delay := func(h adminapi.PastHold) time.Duration { return min(h.Until.Sub(h.From), h.Until.Sub(r.From)) }
	holds := slices.Concat(r.Holders, r.PoolHolders)
	sort.SliceStable(holds, func(i, j int) bool { return delay(holds[i]) > delay(holds[j]) })
	for _, h := range holds {
		t.item("", fmt.Sprintf("held by %s for %s, %s", nameOf(&h.Holder), formatDuration(h.Until.Sub(h.From)), holdNote(&h)))
	}
	if more := r.HolderCount - len(r.Holders); more > 0 {
		t.item("", "held by at least "+cli.Count(more, "other", "others"))
	}
}
