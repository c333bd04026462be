package browsertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// runJob takes a key as a scheduled job does, and finishes at once.
func runJob(t *testing.T, c *client.Client, key string, atLeast time.Duration) {
	t.Helper()
	lock, err := c.TryAcquire(t.Context(), key, client.WithAtLeast(atLeast))
	if err == nil {
		err = lock.Release(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// stickJob lets "migrate" hold a key until its lease expires. Meanwhile "invoice" times out, and
// "export" waits until it gets the key. The key is free afterwards.
func stickJob(t *testing.T, cluster pages, key string) {
	t.Helper()
	stuck, err := newClient(t, cluster, client.WithName("migrate")).Acquire(t.Context(), key, client.WithoutRenewal(), client.WithLease(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newClient(t, cluster, client.WithName("invoice")).Acquire(t.Context(), key, client.WithWait(300*time.Millisecond)); err == nil {
		t.Fatal("a held key was granted")
	}
	export := newClient(t, cluster, client.WithName("export"))
	if err := export.Renew(t.Context(), key, stuck.Token(), 2*time.Second); err != nil {
		t.Fatal(err)
	}
	if err := hold(t, export, key)[0].Release(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestOperatorFindsCauseOfStuckJob(t *testing.T) {
	const key = "db/<img src=x>&at=1-2"
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "long_wait 100ms"})
	stickJob(t, cluster, key)
	browser, url := startBrowser(t), cluster.urls[cluster.Nodes[0]]

	for name, s := range map[string]screen{"desktop": desktop, "phone": phone} {
		p := open(t, browser, url, s)
		p.show("history")
		p.await("#contended tbody", key)
		p.await("#history", key, "timed out", "“invoice", "held by “migrate", "until its lease expired", "Known since")
		p.click("#history tbody a")
		p.await("#key", key, "This key is free.")
		p.await("#timeline .holders", "“migrate")
		p.await("#timeline .waiters", "“invoice", "“export")
		p.await("#timeline .chosen", "“")
		p.awaitTrue(`document.querySelector("#key").scrollWidth <= document.querySelector("#key").clientWidth`)
		p.inspect("stuck-" + name)

		// The wait that timed out lies beneath the hold that caused it.
		p.click("button[name=all]")
		p.awaitTrue(`{
			const [hold, wait] = [".expired", ".timed-out"].map((kind) => document.querySelector(".track " + kind).getBoundingClientRect());
			hold.left <= wait.left + 1 && wait.right < hold.right && hold.bottom < wait.top;
		}`)
		p.click(".track .timed-out")
		p.await("#timeline .chosen", "timed out")
	}

	p := open(t, browser, url, desktop)
	p.show("history")
	p.click("#history input[value=expired]")
	p.awaitTrue(`[...document.querySelectorAll("#history .badge")].map((badge) => badge.textContent).join() === "expired"`)
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "db/"))
	p.await("#keys .past", key)
	p.wantCleanConsole()
}

func TestOperatorFindsDeadlock(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	pay, refund := newClient(t, cluster, client.WithName("pay")), newClient(t, cluster, client.WithName("refund"))
	hold(t, pay, "accounts/a")
	hold(t, refund, "accounts/b")
	go func() { _, _ = pay.Acquire(t.Context(), "accounts/b") }()
	go func() { _, _ = refund.Acquire(t.Context(), "accounts/a") }()

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await(problem("deadlock"), "accounts/a", "accounts/b")
	p.await("#deadlocks", "waits for accounts/a, held by “pay", "waits for accounts/b, held by “refund")
	p.inspect("deadlock")
	p.click("#deadlocks a")
	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.awaitTrue(`!document.querySelector("#verdict li")`)
	p.click("button[name=close]")
	p.show("history")
	p.await("#history tbody", "possible deadlock", "waited in a circle for this key, held by “pay")
	p.inspectOnEveryScreen("deadlock-record")
	p.wantCleanConsole()
}

func TestOperatorFindsCauseOfSkippedRun(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "long_wait 100ms\nmonitor sync 1s\nmonitor never 1s"})
	hold(t, newClient(t, cluster, client.WithName("yesterday")), "sync")
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await(problem("job-overdue"), "1 similar", "sync", "never")
	p.show("jobs")
	p.await("#jobs", "overdue", "none since")
	if _, err := newClient(t, cluster, client.WithName("tonight")).TryAcquire(t.Context(), "sync"); err == nil {
		t.Fatal("a held key was granted")
	}

	p.show("overview")
	p.click(`#verdict a[href="#key=sync"]`)
	p.await("#key", "The last holder still has the key")
	p.await("#timeline tbody", "skipped", "“tonight", "held by “yesterday")
	p.inspect("skipped")
	p.click("button[name=close]")
	p.show("jobs")
	p.click(`#jobs a[href="#key=never"]`)
	p.await("#key", "check the job's scheduler")
}

func TestBannerNamesReachedLimit(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "max_keys 2"})
	c := newClient(t, cluster)
	locks := hold(t, c, "a", "b")
	if _, err := c.TryAcquire(t.Context(), "c"); !errors.Is(err, client.ErrRefused) {
		t.Fatalf("got %v for a key past the limit, want a refusal", err)
	}
	if err := locks[0].Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await(problem("limit-reached"), "max_keys")
	p.show("cluster")
	p.await("#reached tbody", "max_keys")
	p.wantCleanConsole()
}

func TestStandbyShowsHistoryOfClusterAndWhatItLacks(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Options: "monitor never 1s"})
	first := cluster.Active()
	runJob(t, newClient(t, cluster), "backup", time.Minute)

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[2]]+"#history", desktop)
	p.await("#history", "backup", "Known since")
	p.show("jobs")
	p.await("#jobs", "overdue")

	poll.Until(t, "the standby has copied the run", func() bool {
		own, _ := cluster.Nodes[2].AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/history?local=true", "")
		return strings.Contains(own, "backup")
	})
	first.Kill()
	p.show("history")
	p.await("#history .coverage", "Not known", first.Addr)
	p.await("#history tbody", "backup")

	p.show("jobs")
	p.click(`#jobs a[href="#key=never"]`)
	p.await("#key .job", "it cannot tell why")
}

func TestStandbyShowsAndSearchesTheRecordsOfADeadNode(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Options: "replication quorum\nlong_wait 100ms\nclient_timeout 1h"})
	dead := cluster.Active()
	callAs(t, dead, "backup", "A+note=full%20dump 3600 0 db")
	callAs(t, dead, "invoice", "Q db").Expect("A+note=acme 60 0.3 db", "T db")
	for _, other := range cluster.Others(dead) {
		poll.Until(t, "the record is copied", func() bool {
			records, _ := other.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/history?local=true", "")
			return strings.Contains(records, "acme")
		})
	}
	dead.Kill()
	standby := slices.DeleteFunc(cluster.Others(cluster.Active()), func(n *clustertest.Node) bool { return n == dead })[0]

	p := open(t, startBrowser(t), cluster.urls[standby]+"#history&note=acme", desktop)
	p.await("#history tbody tr:only-child", "timed out", "“invoice", "Note: acme", "held by “backup", "Note: full dump")
	p.await("#history .coverage", "Known since", dead.Addr)
	p.await("#contended .missing", "Waits may be missing", dead.Addr)
	p.await("#live", "live, ")
	p.inspectOnEveryScreen("copied-records")
	p.editResponses("history", `body.unknown.filter((gap) => gap.node).forEach((gap) => { gap.until = gap.from; })`)
	p.await("#history .coverage", "Not known for a moment at")
	p.click("#history tbody a")
	p.await("#timeline .waiters", "“invoice")
	p.click("button[name=all]")
	p.await("#timeline .coverage", dead.Addr)
	p.inspectOnEveryScreen("copied-timeline")
	p.wantCleanConsole()
}

func TestAllRunsIncludeOneThatWasKilled(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h\nmonitor backup 1h"})
	node := cluster.Nodes[0]
	runJob(t, newClient(t, cluster), "report", time.Minute)
	callAs(t, node, "killed", "A 0.2 0 backup")

	p := open(t, startBrowser(t), cluster.urls[node]+"#jobs", desktop)
	p.click("#jobs .hint a")
	p.await("#history label:has(:checked)", "Runs")
	p.await("#history tbody", "report", "backup", "“killed", "expired")
	p.inspect("all-runs")
}

func TestFailedRunStaysInViewAmongRoutineRuns(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "monitor backup 1h"})
	c := newClient(t, cluster)
	run := func(key string, outcome error) {
		work := func(context.Context) error { return outcome }
		if err := c.Do(t.Context(), key, work, client.WithAtLeast(time.Minute)); !errors.Is(err, outcome) {
			t.Fatalf("running %s: got %v, want %v", key, err, outcome)
		}
	}
	run("backup", errors.New("the disk is full"))
	for i := range 40 {
		run(fmt.Sprintf("routine/%d", i), nil)
	}

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await(problem("job-failing"), "backup")
	p.show("history")
	p.await("#history tbody", "succeeded", "times since", "other keys", "backup", "failed")
	p.inspect("folded")

	p.click("#history input[value=incidents]")
	p.await("#history tbody tr:only-child", "backup", "failed")

	p.show("jobs")
	p.await("#jobs tbody", "backup", "failing")
	p.click("#jobs tbody a")
	p.await("#key", "last run failed", "No success is known.", "a run that failed")
	p.wantCleanConsole()
}

// yesterday gives the node a day of load, with a wait of 45 minutes ten hours ago.
const yesterday = `const parse = Response.prototype.json;
Response.prototype.json = async function () {
	const body = await parse.call(this);
	if (body.points) {
		body.points = Array.from({ length: 1440 }, (_, index) => ({
			time: new Date(Date.now() - (1440 - index) * 60000), active: true,
			grants_per_second: 1, mean_wait: 0, waiting: 0, longest_wait: index === 840 ? 2700 : 0,
		}));
	}
	return body;
}`

func TestPlotsOpenWithSpanThatFitsHistory(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	runJob(t, newClient(t, cluster), "today", time.Minute)
	url := cluster.urls[cluster.Nodes[0]]
	p := open(t, startBrowser(t), url, desktop)
	p.await("#plots label:has(:checked)", "5 min")
	p.await("#plots .legend", "not known")

	if _, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: yesterday}); err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.Navigate(url))
	p.await("figure:last-child", "peak 45 min")
	p.await("figure:last-child .scale", "1 h", "30 min", "0")
	p.await("#plots label:has(:checked)", "24 h")

	p.click("figure:last-child .peak")
	p.await("#history .empty", "No such records.")
	p.awaitTrue(`Math.round((Date.now() - new Date(document.querySelector("[name=until]").value)) / 3600000) === 10`)
	p.click("button[name=newest]")
	p.await("#history tbody", "today")

	p.show("overview")
	p.click(`#plots input[value="3600"]`)
	p.await("figure:last-child .scale", "10 ms")
	if text := p.text("figure:last-child"); strings.Contains(text, "45 min") {
		t.Errorf("the last hour has a peak of ten hours ago: %q", text)
	}
	p.wantCleanConsole()
}

func TestHistoryTurnsPages(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	c := newClient(t, cluster)
	for i := range 25 {
		runJob(t, c, fmt.Sprintf("job/%d", i), time.Minute)
	}
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#history&fold=false", desktop)
	p.await("#history tbody tr:first-child", "job/24")
	p.click("button[name=earlier]")
	p.await("#history tbody tr:last-child", "job/0")
	p.click("button[name=later]")
	p.await("#history tbody tr:first-child", "job/24")
	p.wantCleanConsole()
}

func TestHistoryBlamesNeitherAFinishedRunNorAReader(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "long_wait 1ms"})
	c := newClient(t, cluster)
	runJob(t, c, "job", time.Hour)
	if _, err := newClient(t, cluster).Acquire(t.Context(), "doc", client.Shared()); err != nil {
		t.Fatal(err)
	}
	writer := newClient(t, cluster, client.WithName("writer"))
	go func() { _, _ = writer.Acquire(t.Context(), "doc") }()
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#longest tbody", "doc")
	p.awaitTrue(`/^[0-9]/.test(document.querySelector("figure .value").textContent)`)
	for _, key := range []string{"job", "doc"} {
		if _, err := newClient(t, cluster).TryAcquire(t.Context(), key, client.Shared()); err == nil {
			t.Fatalf("%s was granted", key)
		}
	}
	p.show("history")
	p.await("#history tbody", "run ended", "already ran on", `queued behind “writer`)
	p.inspectOnEveryScreen("behind")
	p.awaitTrue(`document.querySelectorAll("#history .badge:is(.good, .bad)").length === 1`)
	p.wantCleanConsole()
}

func TestStandbyShowsRejectionsAndDatesItsPlots(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 2, Options: "max_keys 1"})
	caller := nodetest.Dial(t, cluster.Active().Addr)
	caller.Acquire("600", "first")
	caller.Send("A 60 0 second")

	url := cluster.urls[cluster.Others(cluster.Active())[0]]
	p := open(t, startBrowser(t), url, desktop)
	p.await(problem("limit-reached"), cluster.Active().Addr+" reports", "max_keys")

	if _, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: yesterday}); err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.Navigate(url))
	p.await("figure:last-child", "peak 45 min")
	if text := p.text("figure:last-child"); strings.Contains(text, "now") {
		t.Errorf("a value from a minute ago is shown as current: %s", text)
	}
}

func TestHistoryShowsLatestNotesFailuresAndWhoEndedALock(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h"})
	c := nodetest.Dial(t, cluster.Nodes[0].Addr)
	deploy := func(note, release string) {
		c.Call(release + " " + nodetest.TokenOf(t, c.Call("A+note="+note+" 60 0 prod")) + " prod")
	}
	bob := nodetest.Dial(t, cluster.Nodes[0].Addr)
	bob.Call("H bob.laptop." + strings.Repeat("x", 22) + " 1")
	bob.Call("R+manual " + c.Acquire("60", "staging") + " staging")
	deploy("broken", "R+outcome=7")
	for i := range 105 {
		deploy(fmt.Sprint("commit-", i), "R+outcome=ok")
	}

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#history", desktop)
	p.await("#history tbody", "commit-104", "commit-103", "commit-95", "times since", "failed", "exit code 7", "ended by “bob")
	p.inspectOnEveryScreen("deploys")
	p.wantCleanConsole()
}

func TestHistoryShowsAnOutageInWhichNoClientWaited(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Options: "replication quorum\nfailure_timeout 3s\nmonitor nightly 1s"})
	runJob(t, newClient(t, cluster), "nightly", time.Millisecond)
	leader := cluster.Active()
	standbys := cluster.Others(leader)
	for _, standby := range standbys {
		standby.Kill()
	}
	poll.Until(t, "the leader steps down", func() bool { return len(cluster.ActiveNodes()) == 0 })
	time.Sleep(2 * time.Second) // An outage counts from a second.
	for _, standby := range standbys {
		standby.Start()
	}
	cluster.AwaitInSync()

	p := open(t, startBrowser(t), cluster.urls[leader]+"#history", desktop)
	p.await("#history .coverage", "Outage of", "no node could grant locks from")
	p.inspect("outage")
	p.run(`location.hash = "key=nightly"`)
	p.await("#timeline .coverage", "Outage of")
	p.await("#key .job", "No node could grant locks for part of that time")
	p.awaitTrue(`Boolean(document.querySelector("#timeline .backdrop .outage"))`)
	p.inspect("outage-of-key")
}

func TestWaiterThatADoubtDropsIsCoveredByTheOutage(t *testing.T) {
	for name, size := range map[string]int{"single": 1, "pair": 2} {
		t.Run(name, func(t *testing.T) {
			cluster := startPagesOf(t, clustertest.Config{Size: size, Options: "client_timeout 1h\nreconnect_grace 1s"})
			active := cluster.Active()
			callAs(t, active, "backup", "A 3600 0 db")
			callAs(t, active, "sync", "A#1 60 0 db")
			poll.Until(t, "the history is saved", func() bool {
				file, _ := os.ReadFile(filepath.Join(active.DataDir(), "lock", "history", "history"))
				return strings.Contains(string(file), "known_since")
			})
			for _, node := range slices.Backward(cluster.Nodes) {
				node.Kill()
				node.ChangeBoot()
			}
			for _, node := range cluster.Nodes {
				node.Start()
			}
			poll.Until(t, "the node is active and in doubt", func() bool {
				text, _ := active.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/status", "")
				var status adminapi.Status
				return json.Unmarshal([]byte(text), &status) == nil && status.Role == "active" && status.Doubt != nil
			})
			time.Sleep(2 * time.Second) // The doubt must outlast the waiter's grace.
			if _, err := active.AdminRequest(clustertest.Timeout, http.MethodPost, "/lock/recover", ""); err != nil {
				t.Fatal(err)
			}

			p := open(t, startBrowser(t), cluster.urls[active]+"#key=db", desktop)
			p.await("#timeline tbody", "dropped", "“sync", "lost its place in an outage", "no node could grant locks")
			p.await("#timeline .coverage", "Outage of")
			p.inspectOnEveryScreen("dropped-" + name)
		})
	}
}
