package browsertest

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
)

func TestFirstScreenOfPhoneSaysWhoWaitsForWhom(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster, client.WithName("migrate")), "ledger")
	waiter := newClient(t, cluster, client.WithName("export"))
	go func() { _, _ = waiter.Acquire(t.Context(), "ledger") }()

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], phone)
	p.editResponses("status", `body.problems = Array.from({ length: 20 }, (_, code) =>
		({ code, severity: "warning", summary: "This warning is long enough to take a second line." }))`)
	p.await("#verdict", "20 warnings")
	p.await("#longest tbody", "“export", "ledger", "“migrate")
	p.awaitInView("#verdict h2")
	p.awaitInView("#longest td:nth-child(3)")

	for _, view := range []string{"keys", "jobs", "history", "cluster", "overview"} {
		p.show(view)
		p.awaitTrue("document.documentElement.scrollWidth <= innerWidth")
	}
	p.wantCleanConsole()
}

func TestFirstScreenNamesWhatIsHeld(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], phone)
	p.await("#held", "No lock is held.")

	worker := newClient(t, cluster, client.WithName("export"))
	hold(t, worker, "report")
	p.await("#held", "1 lock", "report", "“export")
	p.awaitInView("#held td:last-child")
	p.inspectOnEveryScreen("one-lock")
	p.click("#held td a")
	p.await("#key", "report", "“export")
	p.click("button[name=close]")

	for i := range 60 {
		hold(t, worker, "billing/<b>"+strings.Repeat("long", i))
	}
	p.await("#held", "61 locks", "a sample", "<b>")
	p.awaitTrue(`document.querySelectorAll("#held tbody tr").length === 5`)
	p.inspectOnEveryScreen("many-locks")
	p.wantCleanConsole()
}

func TestAddressSelectsView(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster), "a")
	url := cluster.urls[cluster.Nodes[0]]
	p := open(t, startBrowser(t), url+"?prefix=a", desktop)
	p.awaitKeys("a")

	for fragment, view := range map[string]string{"jobs": "Jobs", "events": "Cluster", "plots": "Overview", "contended": "History"} {
		p.run(`location.hash = "` + fragment + `"`)
		p.await("#tabs [aria-current]", view)
	}

	// A view keeps its filters through a key's dialog, a reload and Back.
	p.show("history")
	p.click("#history input[value=forced]")
	p.run(`location.hash = "key=a"`)
	p.click("button[name=close]")
	p.awaitTrue(`location.hash === "#history&event=forced"`)
	p.do(chromedp.Reload())
	p.await("#history .choice :has(:checked)", "Forced")
	p.show("jobs")
	p.run("history.back()")
	p.await("#history .choice :has(:checked)", "Forced")
	p.wantCleanConsole()
}
