package browsertest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/test/poll"
)

// watchHeader records each change of the header's word about the age of the data, such as "live".
func (p *tab) watchHeader() {
	p.t.Helper()
	p.run(`{
		const header = document.querySelector("#live"), word = () => header.textContent.split(",")[0];
		window.words = [word()];
		new MutationObserver(() => words.at(-1) === word() || words.push(word())).observe(header, { childList: true });
	}`)
}

func (p *tab) headerWords() []string {
	p.t.Helper()
	words, err := chromedp.Run(p.ctx, chromedp.Evaluate[[]string]("words"))
	if err != nil {
		p.t.Fatal(err)
	}
	return words
}

func TestSlowLinkIsCalledDelayedOnceAndStaysSo(t *testing.T) {
	cluster, node := startOneNode(t)
	var isSlow atomic.Bool
	var slowAnswers atomic.Int64
	page := proxyAll(t, cluster.urls[node], func(w http.ResponseWriter, r *http.Request, proxy http.Handler) {
		if r.URL.Path == "/status" && isSlow.Load() {
			time.Sleep(2 * time.Second) // Each answer is in time when it arrives, and late before the next.
			defer slowAnswers.Add(1)
		}
		proxy.ServeHTTP(w, r)
	})
	p := open(t, startBrowser(t), page, desktop)
	p.await("#live", "live, ")

	isSlow.Store(true)
	p.await("#live", "delayed, ")
	p.await("#verdict[data-level=warning]", "Delayed", "may be out of date")
	p.watchHeader()
	before := slowAnswers.Load()
	poll.Until(t, "three more slow answers have arrived", func() bool { return slowAnswers.Load() >= before+3 })
	if words := p.headerWords(); slices.Contains(words, "live") {
		t.Errorf("the header said %q, want it never to say live", words)
	}
	p.inspectOnEveryScreen("delayed")

	isSlow.Store(false)
	p.await("#live", "live, ")
	p.await("#verdict[data-level=good]", "Healthy")
}

func TestPageIsNotLiveWhileAnyListInViewIsOld(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600 0 k")
	browser := startBrowser(t)
	for _, c := range []struct{ fragment, route, area string }{
		{"#overview", "/contended", "#longest"}, {"#overview", "/keys", "#held"}, {"#keys", "/browse", "#keys"}, {"#key=k", "/keys/", "#key"},
	} {
		t.Run(strings.TrimPrefix(c.area, "#"), func(t *testing.T) {
			var hangs atomic.Bool
			page := proxyAll(t, cluster.urls[node], func(w http.ResponseWriter, r *http.Request, proxy http.Handler) {
				if r.URL.Path == c.route && hangs.Load() {
					<-r.Context().Done()
					return
				}
				proxy.ServeHTTP(w, r)
			})
			p := open(t, browser, page+c.fragment, phone)
			p.await("#live", "live, ")
			p.await(c.area, map[bool]string{true: "No clients", false: "“ana"}[c.area == "#longest"])

			hangs.Store(true)
			p.run(`window.hungAt = Date.now()`)
			p.await("#live", "delayed, ")
			p.awaitTrue(fmt.Sprintf("document.querySelector(%q).matches('.stale')", c.area))
			if !p.isTrue(isDatedBy("#live", "hungAt")) {
				t.Errorf("the header says %q, want the time of the old list", p.text("#live"))
			}
			if c.area == "#key" {
				p.await("#key .late", "may be out of date")
			}
			p.inspect("hung-" + c.area[1:])

			p.run(`location.hash = "cluster"`)
			p.await("#live", "live, ")
		})
	}
}

// isDatedBy returns a script that reports whether an element's time of day is in the five minutes up to a moment.
func isDatedBy(selector, moment string) string {
	return fmt.Sprintf(`Array.from({ length: 300 }, (_, ago) => new Date(%s - 1000 * ago).toLocaleTimeString("en-GB"))
		.some((time) => document.querySelector(%q).textContent.includes(time))`, moment, selector)
}

func TestCopyOfANodeThatIsNotActiveIsNotLive(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600 0 k")
	p := open(t, startBrowser(t), cluster.urls[node]+"#keys", desktop)
	p.await("#keys .moment", "1 key as of")

	p.editResponses("browse", `body.role = "checking"`)
	p.await("#live", "not live")
	p.await("#keys .incomplete", "out of date", "own copy")
	if text := p.text("#keys .moment"); text != "1 key" {
		t.Errorf("got %q, want no time for a copy", text)
	}

	p.run(`location.hash = "key=free"`)
	p.await("#live", "live, ")
	p.editResponses("status", `Object.assign(body, { role: "standby", active: "" })`)
	p.await("#key", "This key is free.", "No active node has answered.")
}
