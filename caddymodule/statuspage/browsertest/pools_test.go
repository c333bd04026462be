package browsertest

import (
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
)

func TestPageShowsPoolAsOneThing(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	gpus := []string{"gpu/0", "gpu/1", "gpu/2", "gpu/3"}
	if _, err := newClient(t, cluster, client.WithName("train")).AcquireSome(t.Context(), gpus, 3); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		waiter := newClient(t, cluster, client.WithName("render"))
		go func() { _, _ = waiter.AcquireSome(t.Context(), gpus, 2) }()
	}

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#pools", "gpu/{0..3}", "3 of 4 in use, 2 waiting")
	p.await("#longest tbody tr:only-child", "“render", "and 1 more", "gpu/{0..3}", "3 of 4 in use")

	p.click("#pools a")
	p.await("#members tbody tr:first-child", "gpu/0", "“train", "for ")
	p.await("#members tbody tr:last-child", "gpu/3", "free")
	p.await("#queue", "“render")
	p.screenshot("pool")
	p.wantCleanConsole()
}
