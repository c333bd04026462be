package browsertest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// recordEverything leaves each kind of record that a key can have, except a deadlock and a removal.
// limit is that of the acquires, in the protocol's notation, such as "/4".
func recordEverything(t *testing.T, cluster pages, key, limit string) {
	t.Helper()
	node := cluster.Nodes[0]
	job := nodetest.Dial(t, node.Addr)
	acquire := func() string { return job.Acquire("60"+limit, key) }
	job.Call("R+final " + acquire() + " " + key)
	job.Call("R+final+outcome=ok " + acquire() + " " + key)
	job.Call("R+final+outcome=127 " + acquire() + " " + key)
	job.Call("K " + acquire() + " 0.1 " + key)

	holder := newClient(t, cluster, client.WithName("quarterly-reconciliation"))
	held := hold(t, holder, key)[0]
	job.Expect("A 60"+limit+" 0.2 "+key, "T "+key)
	job.Expect("A 60"+limit+" try "+key, "T "+key)

	quitter := nodetest.Dial(t, node.Addr)
	quitter.Send("A 60" + limit + " 0 " + key)
	job.Send("A 60" + limit + " 0 " + key)
	awaitWaiters(t, holder, key, 2)
	nodetest.Dial(t, node.Addr).Expect("A 60"+limit+" 0.2 "+key, "T "+key)
	quitter.HangUp()
	awaitWaiters(t, holder, key, 1)

	forceReleaseAt(t, cluster.urls[node], held)
	job.Call("K+final " + job.ReceiveGrant(key) + " 600 " + key)
	job.Expect("A 60 0.2 "+key, "T "+key)
	job.Expect("A 60 try "+key, "T "+key)
}

func awaitWaiters(t *testing.T, c *client.Client, key string, want int) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("%s has %d waiters", key, want), func() bool {
		status, err := c.Query(t.Context(), key)
		return err == nil && status.Waiters == want
	})
}

func forceReleaseAt(t *testing.T, page string, lock *client.Lock) {
	t.Helper()
	url := fmt.Sprintf("%skeys/?key=%s&token=%d", page, reference(lock.Key()), lock.Token())
	request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
}

func TestEveryKindOfRecordIsTidyOnEveryScreen(t *testing.T) {
	for name, c := range map[string]struct{ key, limit, badge string }{
		"exclusive": {"billing/reconciliation/europe_west/subscriptions:nightly", "", ""},
		"shared":    {"catalogue/recommendations", "/*", "shared"},
		"semaphore": {"gpu", "/4", "limit 4"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h\nlong_wait 100ms\nmonitor " + c.key + " 1h"})
			recordEverything(t, cluster, c.key, c.limit)
			kinds := []string{
				"outcome unknown", "succeeded", "exit code 127", "not renewed", "timed out", "skipped", "gave up",
				"waited", "force-released", "by ops", "already ran", c.badge,
			}

			p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#history", desktop)
			p.editResponses("history", `if (!this.url.includes("key=")) {
				body.records.push({ id: "1", event: "doubt", key: "", until: body.started, cause: "the journal is damaged" });
			}`)
			p.await("#history tbody", kinds...)
			p.await("#history tbody", "locks in doubt", "the journal is damaged")
			p.await("#contended tbody", c.key)
			p.inspectOnEveryScreen("records-" + name)
			for _, view := range []string{"keys", "jobs"} {
				p.show(view)
				p.await("#"+view+" tbody", c.key)
				p.inspectOnEveryScreen(view + "-" + name)
			}
			p.click("#jobs tbody a")
			p.await("#timeline tbody", kinds...)
			p.inspectOnEveryScreen("timeline-" + name)
			p.wantCleanConsole()
		})
	}
}

func TestInspectionFindsEachFlaw(t *testing.T) {
	p := open(t, startBrowser(t), "about:blank", phone)
	for markup, want := range map[string]string{
		"[object Object] of 4 in use":                                                   "raw value",
		`<p title="held for NaN s">bar</p>`:                                             "raw value",
		`<p style="width: 500px">wide</p>`:                                              "overflows",
		`<p class="key" style="width: 3em; overflow-wrap: anywhere">reconciliation</p>`: "breaks",
	} {
		p.run(fmt.Sprintf("document.body.innerHTML = %q", markup))
		if got := p.flaws(); !strings.Contains(got, want) {
			t.Errorf("%s: got the flaws %q, want %q", markup, got, want)
		}
	}
}

func TestOnlyAReportedSuccessIsGreenAndNoJobColoursTheCluster(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "monitor good 1h\nmonitor silent 1h\nmonitor killed 1h"})
	job := nodetest.Dial(t, cluster.Nodes[0].Addr)
	job.Call("R+outcome=ok " + job.Acquire("60", "good") + " good")
	job.Call("R " + job.Acquire("60", "silent") + " silent")
	job.Acquire("0.1", "killed")

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#verdict[data-level=good]", "Healthy, but 1 job needs attention", "The job killed failed")
	p.inspectOnEveryScreen("failed-job")
	p.show("jobs")
	p.await("#jobs [data-id=good] .good", "on time")
	p.await("#jobs [data-id=silent] .badge:not(.good)", "outcome unknown")
	p.await("#jobs [data-id=killed]", "failing", "its lease expired")
	job.Acquire("0.1", "good")
	p.await("#light", "Healthy, but 2 jobs need attention")
	p.await("title", "2 jobs need attention")
	p.inspectOnEveryScreen("jobs")
	p.wantCleanConsole()
}

func TestHistoryNamesTheHolderOfAPoolThatRefusedACustomer(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "train", "A 3600 0 gpu/0")
	callAs(t, node, "train", "A 3600 0 gpu/1")
	callAs(t, node, "gateway", "L 1 gpu/0\nL 1 gpu/1\nA#1+note=customer-4711 60 try -")

	p := open(t, startBrowser(t), cluster.urls[node]+"#history&note=4711", desktop)
	p.await("#history tbody", "skipped", "customer-4711", "held by", "“train", "wanted 1 of gpu/{0..1}")
	p.wantCleanConsole()
}

func TestTimelineShowsANoteAsTextAlthoughNobodyWaited(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	job := nodetest.Dial(t, cluster.Nodes[0].Addr)
	job.Send("A+note=%3Cb%3Edemo 60 0 staging")
	job.Release(job.ReceiveGrant("staging"), "staging")

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#key=staging", desktop)
	p.await("#timeline tbody", "released", "Note: <b>demo")
}

func TestFoldedRowCountsItsOtherClients(t *testing.T) {
	cluster, node := startOneNode(t)
	for _, name := range []string{"ana-deploy", "bob-deploy", "carol-deploy"} {
		callAs(t, node, name, "A 0.05 0 prod")
	}

	p := open(t, startBrowser(t), cluster.urls[node]+"#history", desktop)
	p.await("#history tbody", "expired", "3 times", "carol-deploy", "and 2 other clients")
	p.inspectOnEveryScreen("other-clients")
}
