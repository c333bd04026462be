package browsertest

import (
	"testing"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/test/clustertest"
)

// conflict fakes a conflict event, which would otherwise need a partition.
const conflict = `window.EventSource = class {
	addEventListener(kind, listener) {
		if (kind === "conflict") {
			setTimeout(() => listener({ lastEventId: "1", data: JSON.stringify({
				time: new Date().toISOString(), key: "orders/7", token: "2", holder: { address: "10.0.0.2:5" },
				lost: { token: "1", holder: { client: "lost-client", address: "10.0.0.1:5" } },
			}) }), 0);
		}
	}
	close() {}
};`

func TestPageShowsConflict(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	browser := startBrowser(t)
	url := cluster.urls[cluster.Nodes[0]]
	p := open(t, browser, url, desktop)
	if _, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: conflict}); err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.Navigate(url))
	p.show("cluster")
	p.await("#events", "orders/7 had two holders", "The lock of 10.0.0.1:5", "lost-client is void; the lock of 10.0.0.2:5 was kept")
	p.wantCleanConsole()
}
