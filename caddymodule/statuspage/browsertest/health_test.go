package browsertest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// problem selects the banner's row for a code.
func problem(code string) string { return fmt.Sprintf(`#verdict li[data-id$=" %s"]`, code) }

func TestPageShowsHandoffAndOutage(t *testing.T) {
	cluster := startPages(t)
	browser := startBrowser(t)
	survivor := cluster.Active()
	p := open(t, browser, cluster.urls[survivor], desktop)
	p.await("#verdict", "Healthy")

	survivor.HandOff()
	p.show("cluster")
	p.await("#events", "This node is handing off", "This node is stepping down")

	others := cluster.Others(survivor)
	for _, node := range others {
		node.Kill()
	}
	p.show("overview")
	unreachable := problem("peer-unreachable")
	p.await(problem("no-standby"), "standby")
	p.await(unreachable, others[0].Addr+" is unreachable", "1 similar")
	p.await("#nodes .light:not(.good)", "unreachable")
	p.await("#nodes .good", "serving clients")
	p.awaitTrue(`new Set([...document.querySelectorAll("#nodes .light")].map((state) => getComputedStyle(state).color)).size === 2`)

	const rawError = "connection refused"
	p.click(unreachable + " summary")
	p.await(unreachable, rawError, others[1].Addr+" is unreachable", "What to do:", "peer-unreachable")
	p.inspect("outage")
	p.click(unreachable + " summary")
	if text := p.text("body"); strings.Contains(text, rawError) {
		t.Errorf("the raw error is visible while its details are closed:\n%s", text)
	}
	p.wantCleanConsole()
}

func TestBannerShowsServersProblemsAndNoOthers(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)

	p.editResponses("status", `body.journal.error = "disk full";
		body.problems = [{ code: "note", severity: "info", summary: "Worth knowing." }]`)
	p.await("#verdict[data-level=good]", "Healthy", "Worth knowing.")

	p.editResponses("status", `body.problems.unshift(
		{ code: "markup", severity: "warning", summary: "<b>a\u202eb</b>", advice: "<i>Act.</i>", keys: [{ key: "<img>" }] },
		{ code: "many", severity: "warning", summary: "One of many.", more: 6 })`)
	p.await("#verdict[data-level=warning]", "8 warnings", "<b>aU+202Eb</b>", "<img>", "6 similar")
	p.click(problem("markup") + " summary")

	// The row stays open when a worse problem arrives.
	p.editResponses("status", `body.problems.unshift({ code: "worst", severity: "critical", summary: "Down." })`)
	p.await("#verdict[data-level=bad]", "1 critical problem, 8 warnings", "<i>Act.</i>", "Show 1 more")
	p.click("#verdict button")
	p.await("#verdict", "Worth knowing.")
	p.awaitTrue(`new Set([...document.querySelectorAll(".severity")].map((label) => getComputedStyle(label).color)).size === 3`)

	p.show("keys")
	p.await("#light", "1 critical problem")
	p.wantCleanConsole()
}

func TestNodeThatWaitsInDoubtSaysThatItGrantsNothing(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h\nfailure_timeout 2s"})
	node := cluster.Nodes[0]
	callAs(t, node, "ana", "A 3600 0 k")
	node.Kill()
	if err := os.Truncate(filepath.Join(node.DataDir(), "lock", "journal", "segment-0"), 0); err != nil {
		t.Fatal(err)
	}
	node.Start()
	defer node.Kill()

	p := open(t, startBrowser(t), cluster.urls[node], desktop)
	row := problem("locks-in-doubt")
	p.await(row+" summary", "this node grants nothing")
	p.inspectOnEveryScreen("doubt")

	p.click(row + " summary")
	p.run(fmt.Sprintf(`window.row = document.querySelector(%q);
		window.before = row.innerText;
		getSelection().selectAllChildren(row.querySelector("div p"))`, row))
	p.awaitTrue(`row.innerText !== before`) // The countdown has moved on.
	p.awaitTrue(`getSelection().toString().startsWith("What to do: Wait")`)
	p.inspect("doubt-selected")

	p.run(`location.hash = "key=k"`)
	p.await("#key", "this node grants nothing", "may have a holder", "knows of no holder")
	p.inspect("doubt-dialog")

	// The node has lost all locks, so the page offers none to release.
	for _, query := range []string{"token=1", "waiter=0123456789ab"} {
		p.run(fmt.Sprintf(`window.refusal = "";
			fetch(new URL("keys/k?%s", location.href), { method: "DELETE" }).then(async (answer) => { refusal = await answer.text(); })`, query))
		p.awaitTrue(`refusal.includes("may have lost locks, and changes none for another")`)
	}
}

func TestJobIsNotKnownFromADoubtUntilItsNextSuccess(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "journal off\nmonitor nightly 1h"})
	node := cluster.Nodes[0]
	succeed := func() {
		job := nodetest.Dial(t, node.Addr)
		defer job.HangUp()
		job.Call("R+outcome=ok " + job.Acquire("60", "nightly") + " nightly")
	}
	succeed()
	node.Stop()
	node.Start()
	cluster.AwaitActive(node)

	// Without a journal, a crash may lose any later run.
	node.Kill()
	node.Start()
	cluster.AwaitActive(node)
	p := open(t, startBrowser(t), cluster.urls[node]+"#jobs", desktop)
	p.await("#jobs [data-id=nightly] .badge:not(.good)", "not known")

	succeed()
	p.await("#jobs [data-id=nightly] .good", "on time")
}

func TestBannerListsJobsBetweenWarningsAndInfos(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.editResponses("status", `body.problems = [
		{ code: "overdue", severity: "warning", summary: "It is overdue.", job: true },
		{ code: "failing", severity: "warning", summary: "It has failed.", job: true },
		{ code: "limit", severity: "warning", summary: "Near the limit." },
		{ code: "denied", severity: "info", summary: "Worth knowing." },
	]`)
	p.await("#verdict li:nth-child(1)", "Near the limit.")
	p.await("#verdict li:nth-child(2)", "It is overdue.")
	p.await("#verdict li:nth-child(3)", "It has failed.")
	p.await("#verdict", "1 warning", "Show 1 more")
}

func TestClusterViewShowsVersionsAndTimeLeft(t *testing.T) {
	cluster := startPages(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()]+"#cluster", desktop)
	p.await("#source", "journal on · replication ")
	p.await("#cluster tr:nth-child(3) td:last-child", "on")

	p.editResponses("status", `
		Object.assign(body.peers[2], { version: "v0.1.0", journal: "off", state: "grants nothing", severity: "critical" });
		body.expiries = [
			{ kind: "certificate", name: "lock-a", until: body.started, left: -7200, severity: "critical" },
			{ kind: "ca", name: "root", until: body.started, left: 90 * 86400 },
		]`)
	p.await("#cluster tr:nth-child(3)", "v0.1.0", "off")
	p.await("#cluster .bad", "grants nothing")
	p.await("#expiries .bad", "expired 2 h ago")
	p.await("#expiries .good", "90 d left")
	p.wantCleanConsole()
}

func TestLongProblemWrapsBesideItsLabel(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.editResponses("status", `body.problems = [{ code: "long", severity: "critical", summary: "It is long. ".repeat(30), more: 5 }]`)
	p.await(problem("long"), "5 similar")
	p.awaitTrue(`{
		const label = document.querySelector(".severity");
		label.nextElementSibling.getBoundingClientRect().left >= label.getBoundingClientRect().right
	}`)
}
