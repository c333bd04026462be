package browsertest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestPageShowsNotesAsText(t *testing.T) {
	const markup = "<img src=x> customer demo"
	address := "https://ci.example.com/" + strings.Repeat("job", 100)

	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h"})
	c := nodetest.Dial(t, cluster.Nodes[0].Addr)
	c.Call("A+note=" + url.PathEscape(markup) + " 3600 0 staging")
	c.Call("A+note=" + address + " 3600 0 prod")
	c.Expect("A+note="+address+" 30 0 staging\nP", "P")

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#longest tbody", markup, address)
	p.await("#held tbody", markup, address)
	p.inspectOnEveryScreen("notes-in-overview")
	p.show("keys")
	p.await("#keys tbody", markup, address)
	p.inspectOnEveryScreen("notes")

	p.run(`location.hash = "key=staging"`)
	p.await("#key .holder", markup)
	p.await("#queue", address)
	p.inspectOnEveryScreen("notes-of-key")
	p.wantCleanConsole()
}

func TestSupportFindsOneCustomerInTheHistory(t *testing.T) {
	const odd = `<img src=x> a&b=c+%41 #.*`
	cluster, node := startOneNode(t)
	gateway := nodetest.Dial(t, node.Addr)
	serve := func(note string) {
		gateway.Send("A+note=" + strings.ReplaceAll(url.PathEscape(note), "+", "%2B") + " 60 0 reports")
		gateway.Release(gateway.ReceiveGrant("reports"), "reports")
	}
	serve(odd)
	for customer := range 120 {
		serve(fmt.Sprintf("customer-%03d GET /report", customer))
	}

	p := open(t, startBrowser(t), cluster.urls[node]+"#history", desktop)
	p.await("#history tbody tr:last-child", "112 times since", "customer-110", "and 111 other notes")
	p.run(`document.querySelector("#history tbody tr:last-child").scrollIntoView()`)
	p.inspectOnEveryScreen("folded-notes")

	p.do(chromedp.SendKeys(chromedp.CSS("input[name=note]"), odd))
	p.await("#history tbody tr:only-child", "Note: "+odd)
	p.do(chromedp.Reload())
	p.await("#history tbody tr:only-child", "Note: "+odd)
	p.inspectOnEveryScreen("found-note")

	p.run(`location.hash = "history&note=customer.*"`)
	p.await("#history .empty", "have this text in their note")

	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "customer-007"))
	p.await("#keys .suggestions", "customer-007")
	p.click(`#keys .suggestions a[href="#history&note=customer-007"]`)
	p.await("#history tbody tr:only-child", "customer-007 GET /report")
	p.editResponses("history", "body.records[0].similar = 20")
	p.await("#history tbody", "20 similar, whose notes are not recorded")
	p.wantCleanConsole()
}

func TestSupportFindsACustomerWhoHoldsASlot(t *testing.T) {
	cluster, node := startOneNode(t)
	gateway := nodetest.Dial(t, node.Addr)
	for _, customer := range []string{"acme", "bolt", "core"} {
		occupy(gateway, "customer-"+customer)
	}

	p := open(t, startBrowser(t), cluster.urls[node]+"#keys", desktop)
	p.await("#keys tbody", "Note: customer-core")
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=holder]"), "Bolt"))
	p.await("#keys tbody tr:only-child", "gateway", "3 of 4 in use", "Note: customer-bolt")
	p.inspectOnEveryScreen("found-holder")
	p.wantCleanConsole()
}

func TestRequestsOfAGatewayAreNamedByTheirNotesAndHaveNoAddress(t *testing.T) {
	cluster, node := startOneNode(t)
	site, release := ports.Free(t), make(chan struct{})
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer backend.Close()
	defer close(release)
	cluster.addSite(node, fmt.Sprintf("http://%s {\nlock reports {\nlimit 2\nwait 1h\nnote {header.X-Customer}\n}\nreverse_proxy %s\n}\n", site, backend.Listener.Addr()))
	defer node.Kill()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=reports", desktop)
	for _, customer := range []string{"acme", "bolt", "core", "dune", "echo"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+site, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Customer", customer)
		go func() {
			if response, err := http.DefaultClient.Do(request); err == nil {
				_ = response.Body.Close()
			}
		}()
		p.await("#key", "Note: "+customer)
	}
	p.await("#longest td", "Note: core")
	p.inspectOnEveryScreen("gateway")
	p.awaitTrue(`!/memory/.test(document.querySelector("#key").innerHTML + document.querySelector("#longest").innerHTML)`)

	for _, c := range []struct{ name, button, outcome, next string }{
		{"remove", "#queue tr:last-child button", "from the queue.\nNote: echo", "#queue tr:nth-child(2):last-child"},
		{"release", "#holders td button", ".\nNote: acme", "#queue tbody tr:only-child"},
		{"release-all", "button[name=release]", "Released 2 locks.\nNote: bolt\nNote: core", "#queue table[hidden]"},
	} {
		p.click(c.button)
		p.click("button[name=confirm]")
		p.await(".outcome", c.outcome)
		p.awaitTrue(fmt.Sprintf("document.querySelector(%q) !== null", c.next))
		p.inspectOnEveryScreen("gateway-" + c.name)
	}
}

func TestOverviewShowsAReservationFirstWithItsEnd(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h"})
	hold(t, newClient(t, cluster), "a", "b", "c", "d", "e")
	c := nodetest.Dial(t, cluster.Nodes[0].Addr)
	c.Acquire("3600", "staging")
	c.Expect("A 30 0 staging\nP", "P")

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#longest tbody", "Until ")
	p.await("#held tbody tr", "staging", "Until ")
	if text := p.text("#held tbody"); strings.Count(text, "Until ") != 1 {
		t.Errorf("a short lease has an end in:\n%s", text)
	}

	p.editResponses("keys", `for (const lock of body.keys) {
		Object.assign(lock, {granted_at: new Date(2024, 0, 5, 9).toISOString(), held_for: 100, lease_left: 3 * 86400 - 100.2});
	}`)
	p.await("#held tbody tr", "Until Mon 2024-01-08 09:00")
	p.inspectOnEveryScreen("reservation")

	p.editResponses("keys", `for (const lock of body.keys) {
		Object.assign(lock, {granted_at: new Date(2024, 0, 5, 23, 59, 59).toISOString(), held_for: 0.4, lease_left: 3 * 86400});
	}`)
	p.await("#held tbody tr", "Until Mon 2024-01-08 23:59")
}
