package browsertest

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/caddylock/caddylock/test/clustertest"
)

func (p *tab) focus(selector string) {
	p.t.Helper()
	p.do(chromedp.WaitVisible(chromedp.CSS(selector)))
	p.run(fmt.Sprintf("document.querySelector(%q).focus()", selector))
}

func (p *tab) awaitFocus(selector string) {
	p.t.Helper()
	p.awaitTrue(fmt.Sprintf("document.activeElement.matches(%q)", selector))
}

// pressEnter sends the key and its character as one event. chromedp.KeyEvent sends two, so the key
// can open the dialog and the character then press its Close button.
func (p *tab) pressEnter() {
	p.t.Helper()
	events := kb.Encode('\r')
	down, up := *events[0], *events[len(events)-1]
	down.Text = kb.Enter
	for _, event := range []input.DispatchKeyEventParams{down, up} {
		if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, event); err != nil {
			p.t.Fatal(err)
		}
	}
}

func TestUpdatesKeepFocusAndSelection(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster), "a", "b", "c")
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	queue := func(keys ...string) {
		for _, key := range keys {
			waiter := newClient(t, cluster)
			go func() { _, _ = waiter.Acquire(t.Context(), key) }()
		}
	}

	// The focused row overtakes another.
	first, leave := context.WithCancel(t.Context())
	defer leave()
	early := newClient(t, cluster)
	go func() { _, _ = early.Acquire(first, "a") }()
	p.await("#longest tbody", "worker")
	queue("b", "b", "b")
	p.await("#longest tr:nth-child(2) td", "and 2 more")
	queue("a")
	p.await("#longest tr:nth-child(1) td", "and 1 more")
	p.focus(`#longest tr:nth-child(2) a[href="#key=b"]`)
	leave()
	p.awaitFocus(`#longest tr:nth-child(1) a[href="#key=b"]`)

	// A selected token outlasts a refresh of the dialog.
	p.pressEnter()
	p.await("#key .holder", "127.0.0.1")
	p.run(`getSelection().selectAllChildren(document.querySelector(".token"))`)
	queue("b")
	p.await("#queue tr:nth-child(4)", "never")
	p.awaitTrue(`/^\d+$/.test(getSelection().toString())`)

	// After a force-release, Enter does not aim at the next holder.
	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.awaitFocus("button[name=close]")
	p.pressEnter()
	p.awaitFocus(`#longest a[href="#key=b"]`)

	// The link that opened the dialog disappears.
	p.show("keys")
	p.focus(linkTo("c"))
	p.pressEnter()
	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.await("#keys .moment", "2 keys")
	p.do(chromedp.KeyEvent(kb.Escape))
	p.awaitFocus("#keys")
}

func TestEventsGetDatesAfterMidnight(t *testing.T) {
	cluster := startPages(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()], desktop)
	p.show("cluster")
	p.await("#events", "This node is active")
	p.run(`window.Date = class extends Date {
		constructor(moment = Date.now() + 25 * 3600 * 1000) { super(moment); }
	}`)
	p.awaitTrue(`/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/.test(document.querySelector("#events li time").textContent)`)
	p.inspect("dates")
	p.wantCleanConsole()
}
