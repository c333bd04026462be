package browsertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestEarlierDrawsEveryRecordOfABusyKey(t *testing.T) {
	const total, maxPresses = 700, 100
	for name, pause := range map[string]time.Duration{"in a burst": 0, "over some seconds": 12 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			cluster, node := startOneNode(t)
			job := nodetest.Dial(t, node.Addr)
			for i := range total {
				job.Send(fmt.Sprintf("A+note=run-%d 60 0 k", i))
				job.Release(job.ReceiveGrant("k"), "k")
				time.Sleep(pause)
			}

			p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
			p.await("#timeline .partial", "Press Earlier")

			p.run(`window.seen = new Set();
				window.collect = () => document.querySelectorAll("#timeline .track .bar").forEach((bar) => seen.add(bar.title.match(/run-\d+/)[0]))`)
			for presses := 0; presses < maxPresses && !p.isTrue(`collect(), seen.has("run-0")`); presses++ {
				p.pressEarlier()
			}
			p.awaitTrue(fmt.Sprintf("seen.size === %d", total))
		})
	}
}

// pressEarlier returns once the chart shows another span.
func (p *tab) pressEarlier() {
	p.t.Helper()
	p.run(`window.spanBefore = document.querySelector("#timeline .chart").dataset.span`)
	p.click("button[name=backward]")
	p.awaitTrue(`document.querySelector("#timeline .chart").dataset.span !== spanBefore`)
}

// awaitBar waits until the chart has a holder's bar with a note.
func (p *tab) awaitBar(note string) {
	p.t.Helper()
	p.awaitTrue(fmt.Sprintf(`[...document.querySelectorAll("#timeline .holders .bar")].some((bar) => bar.title.includes(%q))`, note))
}

// occupy takes one of the four slots of the key "gateway", and returns its token.
func occupy(c *nodetest.Caller, note string) string {
	c.Send("A+note=" + note + " 600/4 0 gateway")
	return c.ReceiveGrant("gateway")
}

// passRequests lets short requests with numbered notes hold a slot, one after the other.
func passRequests(c *nodetest.Caller, count int) {
	for i := range count {
		c.Release(occupy(c, fmt.Sprintf("request-%03d", i)), "gateway")
	}
}

// passLaterRequests fills the page's answer about the newest records, so that it has no earlier one by chance.
func passLaterRequests(c *nodetest.Caller) {
	for range 200 {
		c.Release(occupy(c, "later"), "gateway")
	}
}

// openRecord opens the timeline at the newest record with a note.
func openRecord(t *testing.T, page, note string, s screen) *tab {
	t.Helper()
	p := open(t, startBrowser(t), page+"#history&fold=false&note="+note, s)
	p.click("#history tbody a")
	p.await("#timeline .chosen", note)
	return p
}

func TestTimelineDrawsEveryHolderThatOverlapsAChosenRecord(t *testing.T) {
	cluster, node := startOneNode(t)
	gateway := callAs(t, node, "gateway", "Q gateway")
	long := occupy(gateway, "long-export")
	passRequests(gateway, 240)
	time.Sleep(2500 * time.Millisecond) // The long hold must outlast the view, which has two seconds on each side.
	gateway.Release(long, "gateway")
	passLaterRequests(gateway)

	p := openRecord(t, cluster.urls[node], "request-014", desktop)
	for _, note := range []string{"long-export", "request-000", "request-015"} {
		p.awaitBar(note)
	}
	p.await("#timeline tbody", "long-export")
	if text := p.text("#timeline .partial"); text != "" {
		t.Errorf("got %q, want nothing to be missing", text)
	}
	p.inspectOnEveryScreen("overlap")
}

func TestTimelineOfTheFirstInADeepQueueHasAllSlotsInUse(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h\nlong_wait 100ms"})
	node := cluster.Nodes[0]
	gateway := nodetest.Dial(t, node.Addr)
	var tokens []string
	for i := range 4 {
		tokens = append(tokens, occupy(gateway, fmt.Sprint("slot-", i)))
	}
	for i := range 120 {
		gateway.Send(fmt.Sprintf("A+note=customer-%03d 600/4 0 gateway", i))
	}
	gateway.Expect("P", "P")
	time.Sleep(200 * time.Millisecond) // Each wait must be long enough for a record.
	releaser := nodetest.Dial(t, node.Addr)
	for i := range 124 {
		releaser.Release(tokens[i], "gateway")
		if i < 120 {
			tokens = append(tokens, gateway.ReceiveGrant("gateway"))
		}
	}

	time.Sleep(2500 * time.Millisecond) // The later requests must lie outside the view.
	passLaterRequests(gateway)

	p := openRecord(t, cluster.urls[node], "customer-000", desktop)
	for _, note := range []string{"slot-3", "customer-001", "customer-003", "customer-012"} {
		p.awaitBar(note)
	}
	p.awaitTrue(`document.querySelectorAll("#timeline .holders .track").length === 4`)
	p.inspect("deep-queue")
}

func TestTimelineSaysWhatItDoesNotDraw(t *testing.T) {
	cluster, node := startOneNode(t)
	gateway := nodetest.Dial(t, node.Addr)
	passRequests(gateway, 20)
	for i := range 12 {
		gateway.Send(fmt.Sprintf("A+note=reader-%d 600/* 0 readers", i))
		gateway.ReceiveGrant("readers")
	}

	p := openRecord(t, cluster.urls[node], "request-000", desktop)
	// Enough records within one view would need a fast machine.
	p.editResponses("history", `Object.assign(body, { more: true, before: String(BigInt(Date.now()) * 1000000n) });
		body.more = !this.url.includes("since=") || this.url.includes("overlap=")`)
	p.await("#timeline", "too many records to draw them all", "not all records are drawn")
	p.inspectOnEveryScreen("undrawn")

	p.run(`location.hash = "key=readers"`)
	p.await("#timeline", "Only 11 of 12 current holders are drawn")
}

func TestReaderPagesThroughAllRecordsOfAKey(t *testing.T) {
	const total = 250
	cluster, node := startOneNode(t)
	passRequests(nodetest.Dial(t, node.Addr), total)

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=gateway", desktop)
	for first := total - 1; first >= 0; first -= 20 {
		p.await("#timeline tbody tr:first-child", fmt.Sprintf("request-%03d", first))
		p.await("#timeline tbody tr:last-child", fmt.Sprintf("request-%03d", max(first-19, 0)))
		p.click("button[name=older-records]")
	}
	p.awaitTrue(`document.querySelector("button[name=older-records]").ariaDisabled === "true"`)
	p.inspectOnEveryScreen("last-page")
	p.click("button[name=newer-records]")
	p.await("#timeline tbody tr:first-child", "request-029")
}

func TestChosenRecordIsOnOnlyOnePage(t *testing.T) {
	// The oldest record is chosen. With 40 records, it is also the one to spare when the second page is fetched.
	for _, total := range []int{21, 40} {
		t.Run(fmt.Sprint(total), func(t *testing.T) {
			cluster, node := startOneNode(t)
			gateway := nodetest.Dial(t, node.Addr)
			var tokens []string
			for i := range total { // The holds overlap, so all are in view on a machine of any speed.
				gateway.Send(fmt.Sprintf("A+note=request-%03d 600/* 0 gateway", i))
				tokens = append(tokens, gateway.ReceiveGrant("gateway"))
			}
			time.Sleep(2 * time.Millisecond)
			for _, token := range tokens {
				gateway.Release(token, "gateway")
			}

			p := openRecord(t, cluster.urls[node], "request-000", desktop)
			listed := p.text("#timeline tbody")
			for page := 2; page <= (total+19)/20; page++ {
				p.click("button[name=older-records]")
				p.await("#timeline nav", fmt.Sprint("page ", page))
				listed += p.text("#timeline tbody")
			}
			p.awaitTrue(`document.querySelector("button[name=older-records]").ariaDisabled === "true"`)
			for i := range total {
				if note := fmt.Sprintf("request-%03d", i); strings.Count(listed, note) != 1 {
					t.Errorf("%s is listed %d times, want once", note, strings.Count(listed, note))
				}
			}
		})
	}
}

func TestEarlierLeapsOverAnIdleStretch(t *testing.T) {
	cluster, node := startOneNode(t)
	passRequests(nodetest.Dial(t, node.Addr), 1)

	// The browser is told that an hour has passed, and opens the timeline at its end.
	p := open(t, startBrowser(t), cluster.urls[node], desktop)
	p.editResponses("history", `body.now = new Date(Date.parse(body.now) + 3600000).toISOString()`)
	p.run(`location.hash = "key=gateway&at=" + (Date.now() + 3500000) + "-" + (Date.now() + 3510000)`)
	p.await("#timeline .span", " to ")
	p.pressEarlier()
	p.await("#timeline tbody", "request-000")
	p.awaitBar("request-000")
}

func TestChosenRecordIsInView(t *testing.T) {
	cluster, node := startOneNode(t)
	passRequests(nodetest.Dial(t, node.Addr), 60)
	for name, s := range map[string]screen{"laptop": laptop, "phone": phone} {
		p := openRecord(t, cluster.urls[node], "request-000", s)
		p.awaitTrue(`{
			const [row, dialog] = ["#timeline .chosen", "#key"].map((part) => document.querySelector(part).getBoundingClientRect());
			row.top >= dialog.top && row.bottom <= dialog.bottom + 1;
		}`)
		p.inspect("chosen-" + name)
	}
}
