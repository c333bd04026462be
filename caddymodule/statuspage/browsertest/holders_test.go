package browsertest

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/client"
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
	p.await("#keys tbody", "“worker", "shared and 12")
	p.click(linkTo("doc"))
	p.await("#holders", "13 holders", "page 1")
	p.awaitTrue(`document.querySelector("#key").scrollWidth <= document.querySelector("#key").clientWidth`)
	p.screenshot("holders")

	p.click("button[name=newer]")
	p.click(buttonOf(stuck))
	p.await(".confirm", "“stuck", "1 of 50", "12 other holders keep the key.")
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
