package operator

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const (
	// maxEventLine exceeds the size of any event, even with a fully escaped key of 1,024 bytes.
	maxEventLine = 64 << 10
	// resumeAfter is the pause before a stream is reopened.
	resumeAfter = time.Second
)

const eventsHelp = `Prints the events of keys that begin with PREFIX, and the node's role changes, until
Ctrl+C. It starts with the recent notable events.

The kinds are granted, released, expired, forced, conflict and role. The kind
notable selects the last three, and leases that expired while clients were waiting.

On a busy server the command may miss events, and then prints a warning. Narrow the
stream with PREFIX or --kinds.

It asks one node, and reconnects when that node restarts. It ends if access is denied.

` + cli.ExitHelp

const eventsExample = `
  caddylock events
  caddylock events deploy/ --kinds granted,released
  caddylock events --kinds notable --json`

func newEvents(sys *cli.System, caddy *Caddy) *cobra.Command {
	e := &events{sys: sys}
	cmd := sys.Subcommand("events [PREFIX] [flags]", "Prints lock and role events", eventsHelp, eventsExample, e.run)
	cmd.Flags().StringSliceVar(&e.kinds, "kinds", nil, "comma-separated `kinds` of events (default all)")
	cmd.Flags().BoolVar(&e.json, "json", false, "print a JSON object for each event")
	e.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = e.admin.completeKey
	return cmd
}

type events struct {
	sys   *cli.System
	admin *adminClient
	kinds []string
	json  bool
	// last is the time of the last printed event.
	last time.Time
}

func (e *events) run(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	if err != nil {
		return err
	}
	query := url.Values{"prefix": {prefix}, "kinds": {strings.Join(e.kinds, ",")}}
	for connected := false; ; connected = true {
		stream, err := e.admin.open(ctx, http.MethodGet, "/lock/events", query)
		switch {
		case err == nil:
			if err := e.printStream(ctx, stream); err != nil {
				return err
			}
		case !connected, cli.Wraps[deniedError](err):
			return err
		}
		if !sleep(ctx, resumeAfter) {
			return nil
		}
	}
}

// printStream prints the events of a stream until it ends.
func (e *events) printStream(ctx context.Context, stream io.ReadCloser) error {
	defer func() { _ = stream.Close() }()
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })()
	defer e.admin.closeWhenActiveMoves(ctx, stream)()
	screen := newScreen(e.sys)
	// Every stream starts by replaying the recent notable events.
	printed, missed := e.last, false
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, maxEventLine)
	for lines.Scan() {
		data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !ok {
			continue
		}
		var event adminapi.Event
		if err := json.Unmarshal(data, &event); err != nil {
			return e.admin.badResponse(err)
		}
		if event.Event == adminapi.Missed {
			missed = true
			continue
		}
		if !event.Time.After(printed) {
			continue
		}
		e.last = event.Time
		if err := e.print(screen, &event); err != nil {
			return err
		}
	}
	switch {
	case errors.Is(lines.Err(), bufio.ErrTooLong): // Reconnecting would replay the same event.
		return e.admin.badResponse(lines.Err())
	case missed:
		e.sys.PrintStderr("missed some events because they arrive too fast; narrow them with a PREFIX or --kinds")
	case ctx.Err() == nil:
		e.sys.PrintStderr("caddy at " + e.admin.address + " closed the event stream; reconnecting")
	}
	return nil
}

func (e *events) print(screen *screen, event *adminapi.Event) error {
	if e.json {
		return screen.print(string(cli.JSONLine(event)))
	}
	timestamp := event.Time.Local().Format("15:04:05.000")
	kind := fmt.Sprintf("%-8s", printable(event.Event))
	text := eventText(event)
	if screen.width > 0 {
		text = fitEvent(event, max(0, screen.width-len(timestamp)-len(kind)-2))
	}
	if event.LockEvent != nil {
		text += adminapi.NoteClause(event.Holder.Note) // It is never shortened.
	}
	return screen.print(timestamp + " " + screen.paint(colourOf(event), kind) + " " + text + "\n")
}

func colourOf(e *adminapi.Event) colour {
	switch {
	case e.Event == "forced", e.Event == "conflict":
		return red
	case e.Event == "role":
		return cyan
	case e.Event == "expired" && e.LockEvent != nil && (e.Waiters > 0 || e.By != nil):
		return yellow
	}
	return plain
}

// fitEvent fits an event into width columns. It abbreviates the client and then shortens the key,
// to keep the holder and the duration. A conflict is never shortened.
func fitEvent(e *adminapi.Event, width int) string {
	text := eventText(e)
	switch {
	case runewidth.StringWidth(text) <= width:
		return text
	case e.LockEvent == nil:
		return runewidth.Truncate(text, width, ellipsis)
	case e.Lost != nil:
		return text
	}
	brief := *e.LockEvent
	brief.Holder = adminapi.Owner{Address: holderName(&e.Holder)}
	if e.By != nil {
		brief.By = &adminapi.Owner{Address: holderName(e.By)}
	}
	text = eventText(&adminapi.Event{Event: e.Event, LockEvent: &brief})
	if excess := runewidth.StringWidth(text) - width; excess > 0 {
		key := cli.QuoteKey(e.Raw())
		keyWidth := max(minColumnWidth, runewidth.StringWidth(key)-excess)
		text = shorten(key, keyWidth, keyWidth/3) + text[len(key):]
	}
	return runewidth.Truncate(text, width, ellipsis)
}

func eventText(e *adminapi.Event) string {
	if e.RoleEvent != nil {
		text := "this node is " + roleText(e.Role)
		if e.Active != "" {
			text += "; active is " + e.Active
		}
		return printable(fmt.Sprintf("%s, generation %d", text, e.Generation))
	}
	if e.LockEvent == nil {
		return ""
	}
	if e.Lost != nil {
		return conflictText(e.LockEvent)
	}
	verb := "was held for"
	if e.Event == "granted" {
		verb = "waited"
	}
	text := fmt.Sprintf("%s  %s %s %s", cli.QuoteKey(e.Raw()), ownerText(&e.Holder), verb, formatDuration(e.For))
	if isShared(e.Sharing) {
		text += ", " + kindText(e.Sharing)
	}
	if e.Waiters > 0 {
		text += ", " + cli.Count(e.Waiters, "waiter", "waiters")
	}
	switch {
	case e.ForcedBy != "":
		text += ", by " + printable(e.ForcedBy)
	case e.By != nil && e.Event == "expired":
		text += ", lease shortened by " + ownerText(e.By)
	case e.By != nil:
		text += ", by " + ownerText(e.By)
	}
	return text
}

func conflictText(e *adminapi.LockEvent) string {
	holder := ownerText(&e.Holder)
	if holder == "" {
		holder = "a holder that has released it"
	}
	return fmt.Sprintf("%s  had two holders: %s with token %d, and %s, whose token %d is void", cli.QuoteKey(e.Raw()),
		holder, e.Token, ownerText(&e.Lost.Holder), e.Lost.Token)
}
