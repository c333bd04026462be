package browsertest

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/clustertest"
)

// awaitLeftToRight waits until an element draws these texts in this order, from left to right.
func (p *tab) awaitLeftToRight(selector string, texts ...string) {
	p.t.Helper()
	p.awaitTrue(fmt.Sprintf(`%q.split("\n").map((text) => {
		const nodes = document.createTreeWalker(document.querySelector(%q), NodeFilter.SHOW_TEXT), range = document.createRange();
		while (!nodes.nextNode().data.includes(text));
		const start = nodes.currentNode.data.indexOf(text);
		range.setStart(nodes.currentNode, start);
		range.setEnd(nodes.currentNode, start + text.length);
		return range.getBoundingClientRect().left;
	}).every((left, index, all) => index === 0 || all[index - 1] < left)`, strings.Join(texts, "\n"), selector))
}

func TestNotesShowAsTheyWereWritten(t *testing.T) {
	cluster, node := startOneNode(t)
	notes := map[string]string{
		"arabic":   "محجوز من 9 إلى 17",
		"hebrew":   "שמור, עד 17:00!",
		"emoji":    "⚠\ufe0f 👩\u200d💻 1\ufe0f\u20e3 demo",
		"japanese": "顧客\u3000デモ",
		"persian":  "می\u200cخواهم",
		"french":   "démo\u00a0: client",
		"override": "one \u2069\u202etwo three\x1b[31m\u2028",
	}
	for key, note := range notes {
		callAs(t, node, "ana", "A+note="+url.PathEscape(note)+" 3600 0 "+key)
	}
	notes["override"] = "one U+2069U+202Etwo threeU+001B[31mU+2028"
	notes["french"] = "démo : client"

	browser := startBrowser(t)
	noteOf := func(key string) string { return fmt.Sprintf(`#keys tr[data-id=%s] .aside`, key) }
	t.Run("characters", func(t *testing.T) {
		p := open(t, browser, cluster.urls[node]+"#keys", desktop)
		for key, note := range notes {
			p.await(noteOf(key), note)
		}
		p.inspectOnEveryScreen("notes-as-written")
		p.wantCleanConsole()
	})
	t.Run("direction", func(t *testing.T) {
		p := open(t, browser, cluster.urls[node]+"#keys", desktop)
		p.awaitLeftToRight(noteOf("arabic"), "Note", "17", "إلى", "9", "من", "محجوز")
		p.awaitLeftToRight(noteOf("hebrew"), "Note", "!", "17:00", "עד", ",", "שמור")
		p.awaitLeftToRight(noteOf("override"), "Note", "one", "two", "three")
	})
}

func TestRightToLeftKeyKeepsTheOrderOfItsWordsAndSegments(t *testing.T) {
	cluster, node := startOneNode(t)
	// The parts of each key as they are drawn, from left to right.
	drawn := map[string][]string{
		"דוח-יומי":            {"יומי", "-", "דוח"},
		"דוח-יומי-42":         {"42", "יומי", "דוח"},
		"a/דוח-יומי/42":       {"a", "יומי", "דוח", "42"},
		"שכר/דוח":             {"שכר", "/", "דוח"},
		"job:דוח_יומי:42":     {"job", "יומי", "דוח", "42"},
		"b/تقرير يومي 7/end":  {"b", "7", "يومي", "تقرير", "end"},
		"c/می\u200cخواهم/end": {"c", "خواهم", "U+200C", "می", "end"},
	}
	for key := range drawn {
		callAs(t, node, "stuck", "A 3600 0 "+key)
		callAs(t, node, "next", "A 3600 0 "+key)
	}

	p := open(t, startBrowser(t), cluster.urls[node]+"#keys", desktop)
	const legend = "the same text without it is another lock"
	p.await("footer", legend)
	p.inspectOnEveryScreen("right-to-left")
	for key, parts := range drawn {
		p.awaitLeftToRight(linkTo(key), parts...)
		p.click(linkTo(key))
		p.await("#queue td:nth-child(3)", parts...)
		p.awaitLeftToRight("#key-name", parts...)
		p.awaitLeftToRight("#queue td:nth-child(3)", parts...)

		hasBox := strings.Contains(key, "\u200c")
		if strings.Contains(p.text("#key"), legend) != hasBox {
			t.Errorf("%q: want the legend for boxes (%t) in\n%s", key, hasBox, p.text("#key"))
		}
		if hasBox {
			p.inspect("right-to-left-dialog")
		}
		p.click("button[name=close]")
	}
}

func TestKeyInASentenceReadsAsInTheTitle(t *testing.T) {
	cluster, node := startOneNode(t)
	browser := startBrowser(t)
	for key, title := range map[string]string{
		"x/nightly report": "x/nightly report",
		`x/"a"\x20b`:       `x/"a"\x20b`,
		"x/\u202eé\t1":     "x/U+202EéU+00091",
		"x/\xff 1":         "x/0xFF 0x201",
	} {
		callAs(t, node, "stuck", "A 3600 0 "+key)
		callAs(t, node, "next", "A 3600 0 "+key)

		p := open(t, browser, cluster.urls[node]+"#key="+reference(key), desktop)
		p.await("#key-name", title)
		p.await("#queue td:nth-child(3)", title, `held by "stuck@web1"`)
		p.click("#queue button")
		p.await("#confirm-question", "which waits for "+title+"?")
		if strings.HasSuffix(key, "report") {
			p.inspect("key-with-space")
			p.click("button[name=close]")
			callAs(t, node, "cron", "Q+monitor=1 "+key)
			p.await("#verdict", "The job "+title+" is overdue.")
		}
	}
}

func TestPageAndCommandCutTimesAlike(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600 0 k")
	p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
	for length, want := range map[time.Duration][2]string{
		7960 * time.Millisecond:          {"7.9s", "7.9 s"},
		2300 * time.Millisecond:          {"2.3s", "2.3 s"},
		59900 * time.Millisecond:         {"59.9s", "59 s"},
		time.Hour - 100*time.Millisecond: {"59m59s", "59 min 59 s"},
	} {
		if got := adminapi.DurationText(length); got != want[0] {
			t.Errorf("the command writes %v as %s, want %s", length, got, want[0])
		}
		p.editResponses("keys/", fmt.Sprint("body.held_for = ", length.Seconds()))
		p.await("#key .held-for", want[1])
	}
}

func TestSearchIgnoresSpacesAroundItsText(t *testing.T) {
	cluster, node := startOneNode(t)
	hold(t, newClient(t, cluster), "a", "nightly report", "nightly-sync")
	p := open(t, startBrowser(t), cluster.urls[node], desktop)
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), " nightly "))
	p.awaitKeys("nightly report", "nightly-sync")
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "rep"))
	p.await("#keys .moment", "1 key ")
	p.awaitKeys("nightly report")
}

func TestSearchOffersThePastKeyAndNotItsOwnText(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A+note=backup 0.01 0 nightly")

	p := open(t, startBrowser(t), cluster.urls[node]+"?contains=night", desktop)
	p.await("#keys .past", "nightly")
	if text := p.text("#keys"); strings.Contains(text, "Open the timeline") {
		t.Errorf("the page offers a key that never existed:\n%s", text)
	}
	p.inspect("search-past")
}

func TestLongKeyLeavesRoomForItsHolder(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "gitlab-runner-deploy.sh", "A+note=https://git.example.com/billing/jobs/48211 3600 0 "+strings.Repeat("billing/exports/", 12))
	p := open(t, startBrowser(t), cluster.urls[node]+"#keys", desktop)
	p.await("#keys tbody", "gitlab-runner")
	for _, s := range []screen{laptop, desktop} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		p.inspect(fmt.Sprint("long-key-", s.width))
		p.awaitTrue(`document.querySelector("#keys td:nth-child(2)").offsetWidth >= 0.28 * document.querySelector("#keys table").offsetWidth`)
	}
}

func TestEveryViewFitsASmallPhone(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "monitor billing/nightly-report 26h\nmonitor never 1s"})
	runJob(t, newClient(t, cluster), "billing/nightly-report", time.Minute)
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#jobs", smallPhone)
	p.run(`document.body.style.letterSpacing = "0.06em"`) // Some systems have a wider font.
	// A time of another day is longer, because it has a date.
	p.editResponses("status", `for (const job of body.monitored) { job.since = job.last_success = "2024-01-05T09:00:00Z"; }`)
	p.await("#jobs tbody", "overdue", "none since 2024-")
	for _, view := range []string{"jobs", "overview", "keys", "history", "cluster"} {
		p.show(view)
		p.inspect("small-" + view)
	}
}
