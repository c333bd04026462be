package browsertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
)

func share(t *testing.T, c *client.Client, n int, kind client.LockOption) (last *client.Lock) {
	t.Helper()
	for range n {
		var err error
		if last, err = c.Acquire(t.Context(), "doc", kind); err != nil {
			t.Fatal(err)
		}
	}
	return last
}

func buttonOf(lock *client.Lock) string {
	return fmt.Sprintf(`#holders button[value="%d"]`, lock.Token())
}

func TestPageListsAndReleasesSeveralHolders(t *testing.T) {
	cluster := startPages(t)
	browser := startBrowser(t)
	workers := newClient(t, cluster)
	leaving := share(t, workers, 10, client.Shared())
	stuck := share(t, newClient(t, cluster, client.WithName("stuck")), 1, client.Limit(50))
	share(t, workers, 2, client.Shared())

	p := open(t, browser, cluster.urls[cluster.Active()], phone)
	p.show("keys")
	p.await("#keys tbody", "“worker", "and 12 more shared")
	p.click(linkTo("doc"))
	p.await("#holders", "13 holders", "page 1")
	p.awaitTrue(`document.querySelector("#key").scrollWidth <= document.querySelector("#key").clientWidth`)
	p.inspect("holders")

	p.click("button[name=newer]")
	p.click(buttonOf(stuck))
	p.await(".confirm", "“stuck", "limit 50", "12 other holders keep the key.")
	p.click("button[name=confirm]")
	p.await("#key", "Released the lock held by “stuck", "12 holders")

	p.click("button[name=older]")
	p.click(buttonOf(leaving))
	if err := leaving.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.await("#key", "Nothing was released.", "11 holders")

	p.click("button[name=release]")
	p.await(".confirm", "from all 11 holders?")
	late := share(t, workers, 1, client.Shared())
	go func() { _, _ = workers.Acquire(t.Context(), "doc") }()
	p.await("#key", "12 holders", "exclusive")
	p.click("button[name=confirm]")
	p.await("#key", "Released 11 locks.", "Held by", fmt.Sprint(late.Token()))
	p.wantCleanConsole()
}

func TestFullSemaphoreSaysPlacesInUse(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	share(t, newClient(t, cluster), 5, client.Limit(5))
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.show("keys")
	p.await("#keys tbody", "5 of 5 in use")
	p.click(linkTo("doc"))
	p.await("#holders h3", "5 of 5 in use")
}

func TestFinishedJobDiffersFromRunningOne(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	runJob(t, newClient(t, cluster), "backup", time.Minute)
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.show("keys")
	p.await("#keys tbody", "finished")
	p.show("history")
	p.await("#history tbody", "backup", "run ended")
	p.show("keys")
	p.click(linkTo("backup"))
	p.await("#key", "The job has finished.", "ends by itself in", "kept for its at-least time")
	p.click("button[name=release]")
	p.await(".confirm", "another machine can repeat the run")
	p.inspect("finished")
	p.wantCleanConsole()
}

func TestConfirmationOffersAFreePlaceOnlyToAWaiterThatShares(t *testing.T) {
	cluster, node := startOneNode(t)
	readers := newClient(t, cluster)
	share(t, readers, 1, client.Shared())
	last := share(t, readers, 1, client.Limit(2))
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	third := newClient(t, cluster, client.WithName("third"))
	go func() { _, _ = third.Acquire(ctx, "doc", client.Limit(2)) }()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=doc", desktop)
	p.click(buttonOf(last))
	p.await(".consequence", "The free place may go to “third")

	callAs(t, node, "writer", "A 3600 3600 doc")
	leave()
	p.await("#queue tr:only-child td:nth-child(2)", "“writer")
	if text := p.text(".consequence"); !strings.HasSuffix(text, "1 other holder keeps the key.") {
		t.Errorf("got %q, although the writer must wait for the other holder", text)
	}
}
