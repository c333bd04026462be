package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
)

func TestHistoryPrintsHoldersAndNamesAsText(t *testing.T) {
	t.Parallel()
	hostile := adminapi.Owner{Identity: "\x1b[2J", Address: "10.0.0.1:1"}
	hostile.Note = "\x1b"
	records := []adminapi.Record{
		{Event: "wait", Causes: []adminapi.Cause{{Text: "\x1b", Who: &hostile, Detail: "\x1b"}}},
		{Event: "wait", Outcome: "timed-out", Key: adminapi.KeyOf("\x1b"), Similar: 7, HolderCount: 3, Holders: []adminapi.PastHold{{Holder: hostile, End: "held"}}},
		{Event: "skipped", Outcome: "already-ran", Behind: &hostile, Holders: []adminapi.PastHold{{Machine: "\x1b", End: "kept"}}},
		{Event: "deadlock"},
		{Event: "released", ReleasedBy: &hostile},
		{Event: "released", Result: "failed", ExitCode: 1},
		{Event: "run", Who: hostile, Machine: "\x1b"},
		{Event: "expired", By: "\x1b", ShortenedBy: &hostile},
	}
	text := new(screen).table(recordRows(records)...) + (&screen{width: 80}).story("", records)
	for _, want := range []string{
		"timed-out", "and 7 similar", "still held then", "at least 2 others", "shortened by", "already-ran", "kept after its run on", "an earlier waiter", "in a circle",
		"ended by", "released it", "and failed, with exit code 1", "outcome unknown",
	} {
		if !strings.Contains(text, want) || strings.Contains(text, "\x1b") {
			t.Errorf("want %q and no control character in\n%s", want, text)
		}
	}
}

func TestNarrowTablesDropAddressesAndKeepNames(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{"laptop": `"first@laptop"`, "ip-10-200-100-100-eu-west": `"first@ip-10`} {
		client := adminapi.Owner{ClientName: "first@" + host, Address: "127.0.0.1:43164"}
		key := adminapi.KeyOf("report")
		holders := []adminapi.PastHold{{Holder: client, End: "expired"}}
		for _, rows := range [][][]cell{
			recordRows([]adminapi.Record{{Event: "wait", Key: key, Who: client, Behind: &client, Holders: holders}}),
			denialRows([]adminapi.Denial{{Key: key, Op: "acquire", Owner: client, Reason: "no-right"}}),
		} {
			clients := len(rows) - 1
			narrow := (&screen{width: 80}).table(rows...)
			if strings.Count(narrow, want) != clients || strings.Contains(narrow, "43164") {
				t.Errorf("at 80 columns: got\n%swant %s in each row, and no address", narrow, want)
			}
			wide := (&screen{width: 200}).table(rows...)
			if strings.Count(wide, ownerText(&client)) != clients {
				t.Errorf("at 200 columns: got\n%swant the name and the address in each row", wide)
			}
		}
	}
}

func TestHistoryNamesTheUnknownTimesThatWereAskedFor(t *testing.T) {
	t.Parallel()
	at := func(hour int) time.Time { return time.Date(2030, 1, 31, hour, 0, 0, 0, time.Local) }
	coverage := adminapi.Coverage{
		Now: at(12), KnownSince: at(1), Unanswered: []adminapi.Gap{{Node: "b", Text: "b is silent"}},
		Unknown: []adminapi.Gap{{Until: at(1)}, {From: at(2), Until: at(3), Node: "b", Text: "b was active"}, {From: at(9), Text: "down"}},
	}
	for since, want := range map[time.Duration]string{
		0:         "the history begins at 01:00:00|unknown from 02:00:00 to 03:00:00: b was active|unknown since 09:00:00: down",
		time.Hour: "the history begins at 01:00:00|unknown since 09:00:00: down|records may be missing: b is silent",
	} {
		if got := strings.ReplaceAll(strings.Join(coverageLines(&coverage, since), "|"), "2030-01-31 ", ""); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestHistoryNamesEachUnknownTimeThatBeginsBeforeUntil(t *testing.T) {
	t.Parallel()
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()

	at := func(hour int) time.Time { return time.Date(2030, 1, 31, hour, 0, 0, 0, time.UTC) }
	h := &history{sys: &cli.System{Stdout: stderr, Stderr: stderr}, until: pastValue{ago: 7 * time.Hour}}
	h.printGaps(&adminapi.History{Coverage: adminapi.Coverage{Now: at(12), KnownSince: at(1), Unknown: []adminapi.Gap{
		{From: at(2), Until: at(3), Text: "gap before the end"},
		{From: at(4), Until: at(6), Text: "gap across the end"},
		{From: at(7), Until: at(8), Text: "later gap"},
		{From: at(9), Text: "later gap that goes on"},
	}}})

	printed, err := os.ReadFile(stderr.Name())
	if err != nil || strings.Contains(string(printed), "later gap") {
		t.Errorf("got %q (%v), want no gap that begins after the end", printed, err)
	}
	wantParts(t, string(printed), "gap before the end", "gap across the end")
}

func TestHistoryDoesNotClaimToBeginAfterTheTimeOfASilentNode(t *testing.T) {
	t.Parallel()
	now := time.Now()
	gaps := []adminapi.Gap{{From: now.Add(-time.Hour), Until: now, Node: "b"}}
	coverage := adminapi.Coverage{Now: now, KnownSince: now, Unknown: gaps, Unanswered: gaps}
	wantParts(t, coverageLines(&coverage, 0)[0], "of the nodes that answer")
}

func TestWaitReadsAsASentenceWithWholeNames(t *testing.T) {
	t.Parallel()
	at := func(minute int) time.Time { return time.Date(2030, 1, 31, 3, minute, 0, 0, time.Local) }
	minutes := func(n time.Duration) adminapi.Seconds { return adminapi.Seconds(n * time.Minute) }
	backup := adminapi.Owner{Identity: "billing", ClientName: "backup-of-all-databases@ip-10-200-100-100", Note: "ticket 7"}
	wait := adminapi.Record{
		Event: "wait", Outcome: "granted", Key: adminapi.KeyOf("billing/db"), Who: adminapi.Owner{ClientName: "sync@web2"},
		From: at(0), Until: at(10), For: minutes(10),
		Causes: []adminapi.Cause{
			{Reason: adminapi.PartHeld, For: minutes(7), Text: "held by", Who: &backup, Detail: "until its lease expired"},
			{Reason: adminapi.PartUnknown, For: minutes(3), Text: "unknown", Times: []adminapi.Stretch{{From: at(0), Until: at(3)}}},
		},
	}
	const want = `2030-01-31
03:10:00  "sync@web2" waited 10m and got the lock
              7m  held by billing:"backup-of-all-databases@ip-10-200-100-100",
                  until its lease expired; note: "ticket 7"
              3m  unknown before 03:03:00
`
	if got := (&screen{width: 80}).story("billing/db", []adminapi.Record{wait}); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	wantParts(t, new(screen).table(recordRows([]adminapi.Record{wait})...), "ENDED", "granted", "unknown before 03:03:00")
}

func TestAGapWithinOneSecondHasOneTime(t *testing.T) {
	t.Parallel()
	at := time.Date(2030, 1, 31, 3, 0, 0, 0, time.Local)
	coverage := adminapi.Coverage{KnownSince: at, Unknown: []adminapi.Gap{{From: at, Until: at.Add(time.Second / 2), Text: "down"}}}
	wantParts(t, coverageLines(&coverage, 0)[1], "unknown for a moment at 2030-01-31 03:00:00: down")
}

func TestSearchOfTheTableForGrantsFindsNoOutage(t *testing.T) {
	t.Parallel()
	until := time.Date(2030, 1, 31, 3, 0, 0, 0, time.Local)
	from := until.Add(-time.Minute)
	node := adminapi.Coverage{Now: until, Idle: []adminapi.Period{{From: from, Until: until}}}
	wait := adminapi.Record{Event: "wait", Outcome: "timed-out", Parts: []adminapi.Part{{Reason: adminapi.PartUnknown}}}
	wait.From, wait.Until = from, until
	wait.Causes = past.Explain(&wait, nil, past.OutagesOf(map[string]*adminapi.Coverage{"a": &node}, true))

	table := new(screen).table(recordRows([]adminapi.Record{wait})...)
	if !strings.Contains(table, "outage") || strings.Contains(table, "granted") {
		t.Errorf("got\n%swant an outage and no grant", table)
	}
}

func TestTableNamesTheMemberOfAHoldOnAnotherKey(t *testing.T) {
	t.Parallel()
	own := adminapi.PastHold{Member: new(adminapi.KeyOf("gpu/0")), Token: 1, End: "held"}
	other := adminapi.PastHold{Member: new(adminapi.KeyOf("gpu/1")), Token: 2, End: "held"}
	wait := adminapi.Record{Event: "wait", Outcome: "granted", Key: *own.Member, PoolHolders: []adminapi.PastHold{own, other}}

	table := new(screen).table(recordRows([]adminapi.Record{wait})...)
	wantParts(t, table, "  still held then\n", "  on gpu/1, still held then\n")
}

func TestStoryNamesTheHoldersOfAPoolThatRefusedATry(t *testing.T) {
	t.Parallel()
	hold := adminapi.PastHold{Member: new(adminapi.KeyOf("gpu/0")), Holder: adminapi.Owner{ClientName: "train@web1"}, End: "held"}
	try := adminapi.Record{Event: "skipped", Key: adminapi.KeyOf("gpu/{0..1}"), PoolHolders: []adminapi.PastHold{hold}}
	wantParts(t, (&screen{width: 200}).story("", []adminapi.Record{try}), `held by "train@web1"`)
}

func TestOutagesHaveTheirTimesAndAreNotCalledUnknown(t *testing.T) {
	t.Parallel()
	at := func(second int) time.Time { return time.Date(2030, 1, 31, 3, 0, second, 0, time.Local) }
	answer := adminapi.History{
		Coverage: adminapi.Coverage{Now: at(59), KnownSince: at(0), Unknown: []adminapi.Gap{{From: at(40), InOutage: true}}},
		Outages:  []adminapi.Stretch{{From: at(5), Until: at(30)}, {From: at(40), Until: at(59)}},
	}
	const want = `the history begins at 03:00:00
outage of 25s: no node could grant locks from 03:00:05 to 03:00:30
outage of 19s: no node could grant locks from 03:00:40 to now`
	lines := append(coverageLines(&answer.Coverage, 0), outageLines(&answer)...)
	if got := strings.ReplaceAll(strings.Join(lines, "\n"), "2030-01-31 ", ""); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNoteOfARowDoesNotStandForOtherClients(t *testing.T) {
	t.Parallel()
	records := []adminapi.Record{{Event: "skipped", Who: adminapi.Owner{Note: "acme"}, Similar: 7, Repeats: 9, OtherKeys: 1, OtherNotes: 8}}
	for _, text := range []string{new(screen).table(recordRows(records)...), (&screen{width: 200}).story("", records)} {
		wantParts(t, text, "with 1 other key and 8 other notes", "(their notes are not recorded)")
	}
}

func TestFoldedRowDoesNotBlameOneClientForTheOthers(t *testing.T) {
	t.Parallel()
	records := []adminapi.Record{{Event: "expired", Who: adminapi.Owner{ClientName: "carol-deploy"}, Repeats: 2, OtherClients: 2}}
	for _, text := range []string{new(screen).table(recordRows(records)...), (&screen{width: 200}).story("", records)} {
		wantParts(t, text, "carol-deploy", "with 2 other clients")
	}
}

func TestWaiterThatAnOutageDroppedDidNotGiveUp(t *testing.T) {
	t.Parallel()
	records := []adminapi.Record{{Event: "wait", Outcome: "cancelled", Cause: adminapi.PartOutage}}
	wantParts(t, new(screen).table(recordRows(records)...), " dropped ")
	wantParts(t, (&screen{width: 200}).story("", records), "lost its place in an outage")
}
