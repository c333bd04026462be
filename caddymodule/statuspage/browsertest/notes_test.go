package browsertest

import (
	"net/url"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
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
	p.await("#longest tbody", markup)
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
