package logs

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/doctable"
)

// test/compat/record reads a release's event names from this table, so keep its columns.
func TestManualListsEachLineWithItsEvent(t *testing.T) {
	t.Parallel()
	calls, _ := scanServerCode(t)
	slices.SortFunc(calls, func(a, b logCall) int {
		return cmp.Or(cmp.Compare(a.event, b.event), cmp.Compare(a.message, b.message), cmp.Compare(a.level, b.level))
	})

	rows := [][]string{{"message", "`event`", "level"}}
	for _, call := range calls {
		if call.event == "" {
			t.Errorf(`%s: the line lacks a zap.String("event", "name")`, call.position)
		}
		// The consequence and the advice follow, and their reader has the line already.
		news := regexp.MustCompile(`[:;] `).Split(call.message, 2)[0]
		rows = append(rows, []string{"`" + news + "`", "`" + call.event + "`", call.level})
	}
	doctable.Check(t, repository+"docs/reference/logs.md", "log lines", slices.CompactFunc(rows, slices.Equal))
}

// Programs match the event field, so the names of the last release must stay. test/compat/record writes them
// to caddymodule/testdata/log-events.txt.
func TestLogEventNamesAreStable(t *testing.T) {
	t.Parallel()
	page := readFile(t, "docs/reference/logs.md")
	_, literals := scanServerCode(t)
	for _, event := range strings.Fields(readFile(t, "caddymodule/testdata/log-events.txt")) {
		if !slices.Contains(literals, event) {
			t.Errorf("no code logs the released event %q", event)
		}
		if !strings.Contains(page, "`"+event+"`") {
			t.Errorf("docs/reference/logs.md lacks the event %q; log it in a form that parseLogCall knows", event)
		}
	}
}

// Text from clients must not be able to control the terminal that shows the log.
func TestCaddyLoggersEscapeText(t *testing.T) {
	t.Parallel()
	loggers := 0
	eachServerFile(t, func(path, code string) {
		uses := strings.Count(code, "ctx.Logger()")
		loggers += uses
		if uses != strings.Count(code, "logline.Printable(ctx.Logger())") {
			t.Errorf("%s: got a bare ctx.Logger(), want logline.Printable(ctx.Logger())", path)
		}
	})
	if loggers < 5 {
		t.Errorf("found %d loggers, want at least 5", loggers)
	}
}

// captures returns the first group of every match of pattern.
func captures(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

// constantsBeside returns the string values in the const block under replication/ that has member.
func constantsBeside(t *testing.T, member string) (values []string) {
	t.Helper()
	eachServerFile(t, func(path, code string) {
		if !strings.HasPrefix(path, "replication/") {
			return
		}
		for _, block := range captures(`(?s)\nconst \((.*?)\n\)`, code) {
			if found := captures(`= "([^"]*)"`, block); slices.Contains(found, member) {
				values = append(values, found...)
			}
		}
	})
	return values
}

func TestDenialReasonsAreDocumented(t *testing.T) {
	t.Parallel()
	reasons := constantsBeside(t, "no-right")
	if len(reasons) < 5 {
		t.Fatalf("found %d denial reasons, want at least 5", len(reasons))
	}
	for _, path := range []string{"internal/adminapi/access.go", "client/cmd/operator/denials.go", "caddymodule/statuspage/page/denials.js"} {
		text := readFile(t, path)
		for _, reason := range reasons {
			if !strings.Contains(text, reason) {
				t.Errorf("%s does not explain the denial reason %s", path, reason)
			}
		}
	}
}

func TestAuditEventsAreDocumented(t *testing.T) {
	t.Parallel()
	events := constantsBeside(t, "taken-over")
	if len(events) < 10 {
		t.Errorf("found %d audit events, want at least 10", len(events))
	}
	page := readFile(t, "docs/operate/audit.md")
	for _, event := range events {
		if !strings.Contains(page, "`"+event+"`") {
			t.Errorf("docs/operate/audit.md does not explain the event %s", event)
		}
	}
}
