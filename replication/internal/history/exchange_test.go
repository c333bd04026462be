package history

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/service"
)

func everyNode(string) bool { return true }

// startAt returns a process at an address. It restores file, unless that is nil.
func startAt(t *testing.T, node string, maxHistory int, file []byte) *rig {
	t.Helper()
	r := newRig(maxHistory)
	r.SetAddress(node)
	r.now = time.Hour
	if file != nil {
		if err := r.Restore(file); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// record makes one record for each key, a millisecond apart.
func (r *rig) record(keys ...string) {
	for _, key := range keys {
		r.now += time.Millisecond
		r.hold("team", "job", key, Released, 0)
	}
}

func numbered(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

// copyFrom fetches all that a peer has, and returns the pages.
func (r *rig) copyFrom(peer *rig) (pages [][]byte) {
	for more := true; more; {
		pages = append(pages, peer.Answer(r.Question(), PageBytes))
		more, _ = r.Take(pages[len(pages)-1])
	}
	return pages
}

func (r *rig) all() []*Record { return r.Records(Query{Others: everyNode, Limit: 1 << 30}).Records }

// expect compares the keys of all records in any order. Each has the node that it was copied from after an @.
func (r *rig) expect(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, record := range r.all() {
		got = append(got, strings.TrimSuffix(record.Key+"@"+record.CopiedFrom(), "@"))
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		t.Errorf("%s has %q, want %q", r.address, got, want)
	}
}

func copiesIn(pages [][]byte) int { return bytes.Count(bytes.Join(pages, nil), []byte(`{"copy":`)) }

func TestRecordsReachANodeThroughAThirdOneAndComeOnce(t *testing.T) {
	t.Parallel()
	a, b, c := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil), startAt(t, "c", 1<<20, nil)
	a.record("1", "2")
	b.record("3")
	b.copyFrom(a)
	c.copyFrom(b)
	a.record("4")

	if got := copiesIn(c.copyFrom(a)); got != 1 {
		t.Errorf("got %d records, want only the new one", got)
	}
	c.expect(t, "1@a 2@a 3@b 4@a")
	if own, ofB := c.Records(Query{Limit: 9}), c.Records(Query{Limit: 9, Others: func(node string) bool { return node == "b" }}); len(own.Records) != 0 || len(ofB.Records) != 1 {
		t.Errorf("got %d own records and %d of b, want 0 and 1", len(own.Records), len(ofB.Records))
	}

	c = startAt(t, "c", 1<<20, c.Export(false))
	if got := copiesIn(c.copyFrom(a)); got != 0 {
		t.Errorf("after a restart: got %d records again", got)
	}
	c.expect(t, "1@a 2@a 3@b 4@a")
}

func TestAddressThatReturnsEmptyWithAnEarlierClockLosesAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("1", "2")
	b.copyFrom(a)

	a = startAt(t, "a", 1<<20, nil)
	a.skew = -24 * time.Hour
	a.record("3")
	b.copyFrom(a)
	a.copyFrom(b)
	b.expect(t, "1@a 2@a 3@a")
	if got := a.Records(Query{Limit: 9}).Records; len(got) != 3 {
		t.Errorf("the node speaks for %d records of its address, want 3", len(got))
	}
}

func TestCrashedNodeGetsItsUnsavedRecordsBack(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("saved")
	file := a.Export(false)
	a.record("unsaved")
	b.copyFrom(a)

	a = startAt(t, "a", 1<<20, file)
	a.record("later")
	a.copyFrom(b)
	b.copyFrom(a)
	a.expect(t, "later saved unsaved")
	b.expect(t, "later@a saved@a unsaved@a")
}

func TestFileThatIsTornAnywhereLosesAndRepeatsNoCopy(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	file := b.Export(false)
	for _, keys := range [][]string{{"1", "2"}, {"3", "4"}} {
		a.record(keys...)
		b.copyFrom(a)
		for e := range b.takeBatch(false).entries {
			file = appendEntry(file, e)
		}
	}

	end := 0
	for line := range bytes.Lines(file) {
		end += len(line)
		restarted := startAt(t, "b", 1<<20, file[:end])
		restarted.copyFrom(a)
		restarted.expect(t, "1@a 2@a 3@a 4@a")
	}
}

func TestNodeThatMovesTakesItsRecordsToTheNewAddress(t *testing.T) {
	t.Parallel()
	single, b := startAt(t, "", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	single.record("1")
	a := startAt(t, "a", 1<<20, single.Export(true))
	a.record("2")
	file := a.Export(false)
	a.now += time.Second // The peer has later news than the file.
	b.copyFrom(a)
	b.expect(t, "1@a 2@a")

	moved := startAt(t, "moved", 1<<20, file)
	moved.copyFrom(b)
	b.copyFrom(moved)
	b.expect(t, "1@moved 2@moved")
}

// withoutProcesses returns the file that release 0.18 writes after it has read this one.
func withoutProcesses(file []byte) []byte {
	rewritten := []byte(magic)
	for line := range bytes.Lines(file[len(magic):]) {
		e, _ := parseEntry(line)
		if e.Record != nil {
			e.Record.Process, e.Record.Sequence = 0, 0
		}
		if e.Copy == nil && e.Process == nil {
			rewritten = appendEntry(rewritten, &e)
		}
	}
	return rewritten
}

func TestRecordsThatLoseTheirProcessInARollbackAreKeptOnce(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("1")
	b.record("2")
	b.copyFrom(a)
	a.copyFrom(b)
	a.record("3")

	a = startAt(t, "a", 1<<20, withoutProcesses(a.Export(true)))
	a.expect(t, "1 3")
	a.copyFrom(b)
	b.copyFrom(a)
	a.expect(t, "1 2@b 3")
	b.expect(t, "1@a 2 3@a")
}

func TestFullArchiveComesInSmallPagesAndIsCoveredOnlyAtTheEnd(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.NoteStatus(service.Status{Mode: service.Deciding})
	a.record(numbered("key/", 3000)...)

	for more := true; more; {
		page := a.Answer(b.Question(), PageBytes)
		more, _ = b.Take(page)
		if covered := len(b.Copies(everyNode)) > 0; len(page) > PageBytes || covered == more {
			t.Fatalf("got a page of %d bytes; more: %t, covered: %t", len(page), more, covered)
		}
	}

	want, got := a.Records(Query{Limit: 1}), b.Records(Query{Limit: 1})
	if len(b.all()) != len(a.all()) || got.Bytes != want.Bytes || want.ThinnedUntil.IsZero() || !got.ThinnedUntil.Equal(want.ThinnedUntil) {
		t.Errorf("got %d records and %+v, want %d and %+v", len(b.all()), got, len(a.all()), want)
	}
	if c := b.Copies(everyNode)[0]; len(c.Periods) != 1 || !c.Periods[0].Cut || !c.Periods[0].Until.Equal(a.env.Wall()) {
		t.Errorf("got %+v, want a period that is cut at the last page", c)
	}
}

func TestRecordThatExceedsAPageStillArrives(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("1", "2")
	for range 2 {
		b.Take(a.Answer(b.Question(), 1))
	}
	b.expect(t, "1@a 2@a")
}

// The peer's own process comes first, and has a new description for each page.
func TestRecordThatExceedsAPageArrivesThroughAThirdNode(t *testing.T) {
	t.Parallel()
	a, b, c := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil), startAt(t, "c", 1<<20, nil)
	a.record("1", "2")
	b.copyFrom(a)

	for _, want := range []bool{true, false} {
		if more, _ := c.Take(b.Answer(c.Question(), 1)); more != want {
			t.Errorf("the peer has more: %t, want %t", more, want)
		}
	}
	c.expect(t, "1@a 2@a")
}

func TestQuestionWithoutNewsReadsNoShelf(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record(numbered("key/", 100)...)
	b.copyFrom(a)

	a.archive.shelves = []*shelf{nil} // A search would panic.
	if pages := b.copyFrom(a); len(pages) != 1 || copiesIn(pages) != 0 {
		t.Errorf("got %q, want no records", pages)
	}
}

func TestFloodThatOutrunsTheCopyLeavesTheRareRecordsOfAllNodes(t *testing.T) {
	t.Parallel()
	const maxHistory = 64 << 10
	a, b := startAt(t, "a", maxHistory, nil), startAt(t, "b", maxHistory, nil)
	b.hold("billing", "deploy", "of b", Released, 0)
	for round := range 30 {
		if round == 10 {
			a.hold("team", "deploy", "failed", Released, 3)
		}
		a.record(numbered(fmt.Sprint(round, "/"), 200)...)
		a.pass(time.Second)
		b.pass(time.Second)
		b.Take(a.Answer(b.Question(), 8<<10))
	}
	b.copyFrom(a)

	for _, key := range []string{"of b", "failed", "29/199"} {
		if len(b.Records(Query{Key: key, Others: everyNode, Limit: 9}).Records) != 1 {
			t.Errorf("want one record of %q", key)
		}
	}
	slots := len(b.processes.find(a.running.id).index.slots)
	if page, kept := b.Records(Query{}), len(b.all()); page.Bytes > maxHistory || page.ThinnedUntil.IsZero() || slots > 2*kept || len(b.archive.fingerprints) != kept {
		t.Errorf("got %+v, with %d slots and %d fingerprints for %d records", page, slots, len(b.archive.fingerprints), kept)
	}
}

func TestFullArchiveDropsTheOldestRecordsWhateverTheClocksSay(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for name, c := range map[string]struct{ peer, own time.Duration }{
		"equal clocks": {}, "a peer ahead": {peer: year}, "a peer behind": {peer: -year}, "a jump back": {own: -year}, "a jump ahead": {own: year},
	} {
		a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
		a.skew = c.peer
		for i, r := range []*rig{a, b, a, b, a, b} {
			a.now += time.Hour
			b.now += time.Hour
			if i == 2 {
				b.skew = c.own
			}
			r.record(fmt.Sprint(i))
		}
		b.copyFrom(a)

		b.archive.resize(b.archive.bytes / 2)
		t.Run(name, func(t *testing.T) { b.expect(t, "3 4@a 5") })
	}
}

func TestCoverageOfACopyAdvancesAfterItsClockWasSetBack(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.NoteStatus(service.Status{Mode: service.Deciding})
	b.copyFrom(a)
	a.skew = -time.Hour
	a.NoteStatus(service.Status{Mode: service.Redirecting, Active: "b"})
	b.copyFrom(a)
	if got := b.Copies(everyNode); len(got) != 1 || len(got[0].Periods) != 2 {
		t.Errorf("got %+v, want both periods", got)
	}
}

func TestUndoneDecisionsMarkOnlyTheRecordsOfTheirProcess(t *testing.T) {
	t.Parallel()
	deposed, successor := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	deposed.record("undone", "undone")
	successor.record("committed")
	deposed.NoteUndone(time.Second)

	successor.Take(deposed.Answer(successor.Question(), 1)) // The first record must not pass for confirmed meanwhile.
	deposed.copyFrom(successor)
	for _, r := range []*rig{deposed, successor} {
		for _, record := range r.all() {
			if record.Unconfirmed != (record.Key == "undone") {
				t.Errorf("on %s, %s is unconfirmed: %t", r.address, record.Key, record.Unconfirmed)
			}
		}
	}
}

func TestCopiesFoldAsOnTheirOwnNode(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("k", "k", "k")
	b.now += time.Second
	b.record("k", "k")
	b.copyFrom(a)

	page := b.Records(Query{Others: everyNode, Fold: true, Limit: 9})
	if rows := page.Records; len(rows) != 2 || page.Repeats[rows[0]].Count != 1 || page.Repeats[rows[1]].Count != 2 {
		t.Errorf("got %+v, want a row for each node", page)
	}
}

func TestNodeThatCrashesAgainAndAgainDisplacesOnlyItsOwnProcesses(t *testing.T) {
	t.Parallel()
	a, b, c := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil), startAt(t, "c", 1<<20, nil)
	a.record("1")
	b.copyFrom(a)
	for i := range maxProcesses + 9 {
		crashing := newProcess(uint64(i+1), false, description{Version: 1, Node: "crashing", Started: stampOf(a.env.Wall()) + stamp(i), Time: 1})
		b.processes = append(b.processes, crashing)
	}
	for range 2 {
		c.copyFrom(b)
		b.copyFrom(c)
	}

	c.expect(t, "1@a")
	if page := b.Answer(c.Question(), PageBytes); len(c.processes) != maxProcesses || c.processes.find(a.running.id) == nil || bytes.Contains(page, []byte("crashing")) {
		t.Errorf("got %d processes, and the peer still offers %s", len(c.processes), page)
	}
}

func TestAnswerThatIsNoWholePageChangesNothing(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.record("1")
	page := a.Answer(b.Question(), PageBytes)
	for _, answer := range [][]byte{
		nil, []byte(`{"status":400,"error":"invalid character 'h'"}`), page[:len(page)-9], page[:bytes.IndexByte(page, '\n')+1],
		a.Answer([]byte(questionPrefix+"{"), PageBytes),
	} {
		if more, isPage := b.Take(answer); more || isPage || len(b.processes) != 1 {
			t.Errorf("the node took %q", answer)
		}
	}
}

func TestCopyOfAnUnknownKindCountsAsDropped(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.addOwn(&Record{Number: 1, Kind: kinds, Span: Span{Until: a.env.Wall()}})
	b.copyFrom(a)
	if page := b.Records(Query{Others: everyNode, Limit: 9}); len(page.Records) > 0 || page.ThinnedUntil.IsZero() {
		t.Errorf("got %+v, want no record and a named loss", page)
	}
}

func TestFileWithCopiesStaysReadable(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/history-1-copies")
	if err != nil {
		t.Fatal(err)
	}
	b, c := startAt(t, "b", 1<<20, file), startAt(t, "c", 1<<20, nil)
	b.expect(t, "appended@a copied@a own")
	c.copyFrom(b)
	c.expect(t, "appended@a copied@a own@b")

	copies := b.Copies(everyNode)
	if len(copies) != 1 || copies[0].Periods[0].Until.Sub(copies[0].KnownSince) != 2*time.Millisecond || !b.Records(Query{Key: "copied", Others: everyNode, Limit: 1}).Records[0].Unconfirmed {
		t.Errorf("got %+v, want the period of a up to its second record, and an unconfirmed first one", copies)
	}
}

// The earlier release did not name its processes.
func TestHistoryFromBeforeTheCopyingReachesThePeers(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/history-1")
	if err != nil {
		t.Fatal(err)
	}
	a, b := startAt(t, "a", 1<<20, file), startAt(t, "b", 1<<20, nil)
	b.copyFrom(a)
	if got := copiesIn(b.copyFrom(startAt(t, "a", 1<<20, a.Export(true)))); got != 0 || len(b.all()) != 8 || !b.Copies(everyNode)[0].KnownSince.Equal(a.Coverage().KnownSince) {
		t.Errorf("got %d records with %+v, and %d again after a restart", len(b.all()), b.Copies(everyNode), got)
	}
}

func TestQuestionKeepsItsEncoding(t *testing.T) {
	t.Parallel()
	a := startAt(t, "a", 1<<20, nil)
	a.running.id = 7
	a.record("1", "2")
	page := a.Answer([]byte(`history {"known":{"7":{"count":1,"version":1,"later":1}},"later":1}`), PageBytes)
	if want := `"process":7,"sequence":2,"node":"a"}}`; copiesIn([][]byte{page}) != 1 || !bytes.Contains(page, []byte(want)) {
		t.Errorf("got %s, want one copy that ends with %s", page, want)
	}
}

func TestLateAnswerWithAnOlderDescriptionChangesNoCoverage(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	a.NoteStatus(service.Status{Mode: service.Deciding})
	late := a.Answer(b.Question(), PageBytes)
	a.now += time.Minute
	a.NoteStatus(service.Status{Mode: service.Redirecting, Active: "b"})
	b.copyFrom(a)

	b.Take(late)
	if got := b.Copies(everyNode); len(got) != 1 || len(got[0].Periods) != 2 || !got[0].Until.Equal(a.env.Wall()) {
		t.Errorf("got %+v, want both periods, up to the later answer", got)
	}
}

func TestRecordThatWasDroppedWhileTheClockRanAheadIsNoLossOfLaterTimes(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 4<<10, nil), startAt(t, "b", 4<<10, nil)
	a.skew = 365 * 24 * time.Hour
	a.record(numbered("key/", 20)...)
	a.skew = 0

	for range 3 { // Each node asks the other between that one's chores.
		b.copyFrom(a)
		a.pass(time.Second)
		a.copyFrom(b)
		b.pass(time.Second)
	}
	for _, r := range []*rig{a, b, startAt(t, "a", 4<<10, a.Export(true))} {
		if r.Records(Query{}).ThinnedUntil.IsZero() {
			t.Errorf("%s reports no loss at all", r.address)
		}
		if page := r.Records(Query{Since: a.env.Wall()}); !page.ThinnedUntil.IsZero() {
			t.Errorf("%s reports a loss until %s, at %s", r.address, page.ThinnedUntil, a.env.Wall())
		}
	}
}

func TestBriefQuestionDoesNotGrowWithTheStartsAndMissesNoEndedProcess(t *testing.T) {
	t.Parallel()
	a, b := startAt(t, "a", 1<<20, nil), startAt(t, "b", 1<<20, nil)
	for range 30 {
		a = startAt(t, "a", 1<<20, a.Export(true))
	}
	ended := startAt(t, "c", 1<<20, nil)
	ended.record("1")
	a.copyFrom(ended)
	a.now, b.now = 2*time.Hour, 2*time.Hour
	b.copyFrom(a)
	a.copyFrom(b)

	a.record("2")
	question := b.BriefQuestion()
	if page := a.Answer(question, PageBytes); len(question) > 200 || bytes.Count(page, []byte("\n")) != 3 || copiesIn([][]byte{page}) != 1 {
		t.Errorf("got the question %s and the page\n%s\nwant one record, its process and a mark", question, page)
	}

	for _, news := range []func(){func() { ended.record("3") }, func() { ended.SetAddress("moved") }} {
		news()
		a.copyFrom(ended)
		if page := a.Answer(b.BriefQuestion(), PageBytes); page != nil {
			t.Errorf("got the page\n%s\nalthough an ended process has news", page)
		}
		b.copyFrom(a)
	}
	b.expect(t, "1@moved 2@a 3@moved")
}

func TestBriefQuestionKeepsItsEncoding(t *testing.T) {
	t.Parallel()
	a := startAt(t, "a", 1<<20, nil)
	a.running.id = 7
	ended := newProcess(8, false, description{Version: 2})
	ended.count = 3
	a.processes = append(a.processes, ended)
	if got, want := string(a.BriefQuestion()), `history-brief {"known":{"7":{"version":1}},"others":13556158860165216618}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
