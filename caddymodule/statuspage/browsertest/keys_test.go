package browsertest

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
)

// startShop starts a cluster in which three named clients and an anonymous one hold 130 keys.
func startShop(t *testing.T) pages {
	t.Helper()
	keys := map[string][]string{
		"billing":  {"invoices/2026-12", "invoices/2026-11", "reports/daily"},
		"deployer": {"deploy/staging", "deploy/prod", "migrations"},
	}
	for i := range 120 {
		keys["checkout"] = append(keys["checkout"], fmt.Sprintf("orders/%s/%d", []string{"eu", "us"}[i%2], 48000+i))
	}
	tokenOf := func(name string) string { return name + strings.Repeat("x", 32) }
	rules := "access {\nallow acquire *\noperator ops {\nuser ops\nallow force_release *\n}\n"
	for name := range keys {
		rules += fmt.Sprintf("client %s {\ntoken_sha256 %x\nallow acquire *\n}\n", name, sha256.Sum256([]byte(tokenOf(name))))
	}
	cluster := startPagesOf(t, clustertest.Config{Options: rules + "}"})
	for name := range keys {
		hold(t, newClient(t, cluster, client.WithAccessToken(tokenOf(name))), keys[name]...)
	}
	hold(t, newClient(t, cluster), "backup/db", "backup/uploads", "cron:cleanup", "cron:sitemap")
	for _, key := range []string{"deploy/prod", "deploy/prod", "reports/daily", "orders/eu/48002"} {
		waiter := newClient(t, cluster, client.WithAccessToken(tokenOf("billing")))
		go func() { _, _ = waiter.Acquire(t.Context(), key, client.WithWait(time.Hour)) }()
	}
	return cluster
}

func TestOperatorFindsKeyOnEveryScreen(t *testing.T) {
	cluster := startShop(t)
	browser := startBrowser(t)
	for name, s := range map[string]screen{
		"desktop-light": desktop, "desktop-dark": {desktop.width, desktop.height, "dark"},
		"phone-light": {phone.width, phone.height, "light"}, "phone-dark": phone,
	} {
		t.Run(name, func(t *testing.T) {
			p := open(t, browser, cluster.urls[cluster.Active()], s)
			p.await("#longest", "deployer “worker", "billing “worker", "checkout “worker")
			p.show("keys")
			p.awaitKeys("backup/db", "backup/uploads", "cron:cleanup", "cron:sitemap", "deploy/prod", "deploy/staging")
			p.await("#keys .moment", "130 keys")
			p.awaitTrue("document.documentElement.scrollWidth <= innerWidth")
			p.inspect(name + "-top")
			browseGroups(p, name)
			searchFromAnywhere(p, name)
			doubleClickRelease(p, name)
			p.wantCleanConsole()
		})
	}
}

// awaitKeys waits until the list of keys begins with these rows.
func (p *tab) awaitKeys(rows ...string) {
	p.t.Helper()
	for i, row := range rows {
		p.await(fmt.Sprintf("#keys tbody tr:nth-child(%d) a", i+1), row)
	}
}

func (p *tab) awaitInView(selector string) {
	p.t.Helper()
	p.awaitTrue(fmt.Sprintf(`{
		const node = document.querySelector(%q), box = node.getBoundingClientRect();
		node.contains(document.elementFromPoint(box.left + 5, box.top + 5));
	}`, selector))
}

func browseGroups(p *tab, name string) {
	p.run(`{ const select = document.querySelector("select"); select.value = "/"; select.dispatchEvent(new Event("change")); }`)
	top := []string{"backup/ 2 keys", "cron:cleanup", "cron:sitemap", "deploy/ 2 keys", "invoices/ 2 keys", "migrations", "orders/ 120 keys", "reports/daily"}
	p.awaitKeys(top...)
	p.run(`document.querySelector("#keys").scrollIntoView()`)
	p.inspect(name + "-groups")
	p.click(`#keys a[href*="prefix=orders"]`)
	p.awaitKeys("orders/eu/ 60 keys", "orders/us/ 60 keys")
	p.click("#keys tbody a")
	p.awaitKeys("orders/eu/48000", "orders/eu/48002")
	p.inspect(name + "-group")

	p.focus("button[name=next]")
	p.pressEnter()
	p.awaitKeys("orders/eu/48100")
	p.awaitFocus("button[name=next][aria-disabled=true]")
	p.click("button[name=previous]")
	p.awaitKeys("orders/eu/48000")

	p.run("history.back()")
	p.awaitKeys("orders/eu/ 60 keys")
	p.click("#keys .path a")
	p.awaitKeys(top...)
}

func searchFromAnywhere(p *tab, name string) {
	p.show("overview")
	p.run("scrollTo(0, document.body.scrollHeight)")
	p.awaitInView("input[name=contains]")
	p.run("scrollTo(0, 0)")
	p.do(chromedp.KeyEvent("/"))
	p.awaitFocus("input[name=contains]")
	// The driver types the slash even though the page cancels the key.
	p.run("document.activeElement.select()")
	p.do(chromedp.KeyEvent("deploy/"))
	p.awaitKeys("deploy/prod", "deploy/staging")
	p.awaitInView(linkTo("deploy/staging"))
	p.awaitFocus("input[name=contains]")
	p.inspect(name + "-search")
}

// doubleClickRelease checks that a second click hits Cancel, and that no button is within a
// fingertip of the dangerous one.
func doubleClickRelease(p *tab, name string) {
	p.click(linkTo("deploy/prod"))
	p.await("#key", "deployer “worker", "billing “worker")
	p.inspect(name + "-key")
	p.run(`window.boxOf = (name) => document.getElementsByName(name)[0].getBoundingClientRect(); window.opened = boxOf("release")`)
	p.click("button[name=release]")
	p.awaitTrue(`document.elementFromPoint(opened.right - 5, opened.bottom - 5).name === "cancel"`)
	p.awaitTrue(`["cancel", "close"].every((name) => boxOf("confirm").top - boxOf(name).bottom > 48)`)
	p.inspect(name + "-confirm")
}

func TestSearchFindsKeysOfHolder(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster), "a", "b")
	hold(t, newClient(t, cluster, client.WithName("mailer")), "outbox")
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.show("keys")
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=holder]"), "mail"))
	p.await("#keys .moment", "1 key ")
	p.awaitKeys("outbox")
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=holder]"), "&x"))
	p.await("#keys .empty", "No holder of any key")

	// A name in the field for keys leads to the same search.
	p.do(chromedp.Navigate(cluster.urls[cluster.Nodes[0]] + "?prefix=worker"))
	p.click(".suggestions a.prefix")
	p.awaitKeys("a", "b")
	p.await("#keys .moment", "2 keys")
	p.wantCleanConsole()
}

func TestGroupOfInvalidUTF8Opens(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster), "\xff&+/1", "\xff&+/2")
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"?delimiter=%2F", desktop)
	p.awaitKeys("0xFF&+/ 2 keys")
	p.click("#keys tbody a")
	p.awaitKeys("0xFF&+/1", "0xFF&+/2")
	p.wantCleanConsole()
}

func TestSearchSaysWhenItIsIncomplete(t *testing.T) {
	cluster := startShop(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()]+"?contains=eu", desktop)
	p.await("#keys .moment", "60 keys", "continued on the next page")
	p.awaitTrue(`!document.querySelector("#keys .incomplete").checkVisibility()`)

	p.editResponses("browse", "body.waiters_incomplete = true")
	p.click("button[name=next]")
	p.await("#keys .incomplete", "may be incomplete", "own copy")
	p.editResponses("browse", `throw new Error("signal timed out")`)
	p.click("button[name=first]")
	p.await("#keys .incomplete", "the search failed: signal timed out")
	p.inspect("search-failed")
}

func TestKeysPauseOnlyAfterRepeatedSlowAnswersAndSaySo(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600 0 k")
	p := open(t, startBrowser(t), cluster.urls[node]+"#cluster", desktop)

	// The page's clock moves only while it reads a slow answer. No timer waits long, but the test sees what it asked for.
	p.run(`Object.assign(window, { now: 0, slowAnswers: 1, answers: 0, longestTimer: 0 });
		performance.now = () => now;
		const start = setTimeout;
		window.setTimeout = (action, delay) => {
			longestTimer = Math.max(longestTimer, delay);
			return start(action, Math.min(delay, 500));
		}`)
	p.editResponses("browse", `answers++; if (slowAnswers > 0) { slowAnswers--; now += 6000; }`)
	p.show("keys")
	p.awaitTrue(`answers >= 3`)
	p.awaitTrue(`longestTimer === 4000 && !document.querySelector("#keys .slow").innerText`)

	p.run(`slowAnswers = Infinity`)
	p.await("#keys .slow", "This list is not live.", "the next update is at")
	p.awaitTrue(`longestTimer === 30000`)
	p.inspectOnEveryScreen("slow-keys")

	p.run(`slowAnswers = 0`)
	p.awaitTrue(`!document.querySelector("#keys .slow").innerText`)
}
