package browsertest

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// pages is a cluster whose nodes have a status page each, for an operator with a password.
type pages struct {
	*clustertest.Cluster
	urls map[*clustertest.Node]string
	// configs has each node's Caddyfile.
	configs map[*clustertest.Node]string
}

const (
	operator = "ops:night"
	// accounts share one password, with a hash that is cheap to verify.
	accounts = "ops $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu\n\t\t" +
		"anna $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu"
)

func startPages(t *testing.T) pages {
	t.Helper()
	return startPagesOf(t, clustertest.Config{})
}

// startPagesOf is called before startBrowser, so that the browser has closed its connections when
// the nodes are checked for leaks.
func startPagesOf(t *testing.T, config clustertest.Config) pages {
	t.Helper()
	p := pages{clustertest.Start(t, config), make(map[*clustertest.Node]string), make(map[*clustertest.Node]string)}
	for _, node := range p.Nodes {
		addr := ports.Free(t)
		p.urls[node] = "http://" + operator + "@" + addr + "/"
		p.configs[node] = p.Config(node, p.Addrs()...)
		p.addSite(node, fmt.Sprintf(`
http://%s {
	basic_auth {
		%s
	}
	lock_status {
		force_release
	}
}
`, addr, accounts))
	}
	return p
}

// addSite adds a site block to a node's Caddyfile, and reloads it.
func (p pages) addSite(node *clustertest.Node, site string) {
	p.configs[node] += site
	node.Write(p.configs[node])
	node.Reload()
}

func newClient(t *testing.T, cluster pages, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(cluster.Addrs(), append([]client.Option{client.WithName("worker")}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func hold(t *testing.T, c *client.Client, keys ...string) (locks []*client.Lock) {
	t.Helper()
	for _, key := range keys {
		lock, err := c.Acquire(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		locks = append(locks, lock)
	}
	return locks
}

func TestStatusPage(t *testing.T) {
	cluster := startPages(t)
	browser := startBrowser(t)
	active, standby := cluster.Active(), cluster.Nodes[2]

	t.Run("empty cluster", func(t *testing.T) { openEmptyCluster(t, browser, cluster, active, standby) })
	t.Run("plot captions do not overlap", func(t *testing.T) { measureCaptions(t, browser, cluster, active) })
	t.Run("force-release of the most contended key", func(t *testing.T) { forceRelease(t, browser, cluster, active) })
	t.Run("standby shows locks and points to the active node", func(t *testing.T) { openStandby(t, browser, cluster, active, standby) })
	t.Run("hostile keys are rendered as text", func(t *testing.T) { openHostileKeys(t, browser, cluster, active) })
	t.Run("key opens while another closes", func(t *testing.T) { switchKeys(t, browser, cluster, active) })
	t.Run("search and pagination", func(t *testing.T) { turnPages(t, browser, cluster, active) })
	t.Run("lost connection", func(t *testing.T) { loseConnection(t, browser, cluster, active, standby) })
	t.Run("hidden tab pauses", func(t *testing.T) { hideTab(t, browser, cluster, active) })
}

func openEmptyCluster(t *testing.T, browser context.Context, cluster pages, active, standby *clustertest.Node) {
	p := open(t, browser, cluster.urls[active], desktop)
	p.await("#verdict", "✓", "Healthy", active.Addr+" is active")
	p.await("#nodes", standby.Addr, "serving clients", "in sync")
	p.await("#longest", "No clients are waiting.")
	p.show("cluster")
	p.await("#cluster", standby.Addr, "standby", "serving clients", "in sync")
	p.show("keys")
	p.await("#keys", "No keys are held or waited for.")
	p.inspect("empty")
	p.wantCleanConsole()
}

func measureCaptions(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	p := open(t, browser, cluster.urls[active], laptop)
	p.await("#plots", "Mean wait")
	const cut = `[...document.querySelectorAll("figcaption")].filter(c => c.scrollWidth > c.clientWidth).length`
	if n, err := chromedp.Run(p.ctx, chromedp.Evaluate[int64](cut)); err != nil || n != 0 {
		t.Errorf("%d captions are wider than their plots, %v", n, err)
	}
}

func switchKeys(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	hold(t, newClient(t, cluster), "one/key", "another/key")
	p := open(t, browser, cluster.urls[active], desktop)
	p.show("keys")
	p.await(linkTo("another/key"), "another/key")
	p.click(linkTo("one/key"))
	for _, next := range []string{"another/key", "one/key", "one/key"} {
		p.await("#key", "Held by")
		// The browser may deliver a dialog's close event late.
		p.run(fmt.Sprintf(`document.querySelector("button[name=close]").click();
			document.querySelector(%q).click();
			document.querySelector("#key").dispatchEvent(new Event("close"))`, linkTo(next)))
		p.await("#key-name", next)
		p.do(chromedp.WaitVisible(chromedp.CSS("#key")))
	}
	p.wantCleanConsole()
}

func loseConnection(t *testing.T, browser context.Context, cluster pages, active, standby *clustertest.Node) {
	p := open(t, browser, cluster.urls[standby], phone)
	p.await("#live", "live, ")
	standby.Run("stop") // The open page must not delay this.
	standby.AwaitExit()
	p.await("#verdict", "✕", "No connection since", "The data below is out of date.")
	p.show("cluster")
	p.await("#events", "Event stream disconnected since")
	p.await("#light", "No connection since")
	p.show("overview")
	p.inspect("lost")
	open(t, browser, cluster.urls[active], desktop).await("#verdict", "!", "warning", standby.Addr+" is unreachable")
	standby.Start()
	p.await("#live", "live, ")
	p.await("#verdict", active.Addr+" is active")
}

func hideTab(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	p := open(t, browser, cluster.urls[active], desktop)
	p.await("#live", "live, ")
	p.setHidden(true)
	p.await("#live", "paused since ")
	p.setHidden(false)
	p.await("#live", "live, ")
}

func openStandby(t *testing.T, browser context.Context, cluster pages, active, standby *clustertest.Node) {
	hold(t, newClient(t, cluster), "reports/daily")
	p := open(t, browser, cluster.urls[standby]+"#key=reports%2Fdaily", desktop)
	p.await("#key", "Held by", "open the page of the active node, "+active.Addr)
	p.do(chromedp.WaitNotVisible(chromedp.CSS("button[name=release]")))
	p.await("#longest", "No clients are waiting.")

	// The standby answers from its own copy while the active node is silent.
	p.editResponses("contended", "body.waiters_incomplete = true")
	p.await("#longest", "This standby knows of no waiters.", "only on the active node, "+active.Addr)
	p.inspect("standby")
	p.wantCleanConsole()
}

func forceRelease(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	holder, waiter := newClient(t, cluster), newClient(t, cluster)
	lost := hold(t, holder, "deploy/prod")[0]
	granted := make(chan error, 1)
	go func() {
		_, err := waiter.Acquire(t.Context(), "deploy/prod")
		granted <- err
	}()

	p := open(t, browser, cluster.urls[active], desktop)
	p.await("#longest tbody", "deploy/prod")
	p.inspect("wanted")
	p.click("#longest a")
	p.await("#key", "Held by", "never")
	p.click("button[name=release]")
	p.await(".confirm", "Force-release deploy/prod, held by “worker", "the next waiter.")
	p.inspect("confirm")
	// Cancel has the focus, so Enter is safe.
	p.pressEnter()
	p.do(chromedp.WaitNotVisible(chromedp.CSS(".confirm")))
	select {
	case <-lost.Done():
		t.Fatal("the lock was released without confirmation")
	default:
	}
	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.await("#key", "Released the lock held by “worker")
	if err := <-granted; err != nil {
		t.Errorf("the waiter gets no lock: %v", err)
	}
	p.do(chromedp.KeyEvent(kb.Escape), chromedp.WaitNotVisible(chromedp.CSS("#key")))
	p.show("cluster")
	p.await("#events", "deploy/prod was force-released from “worker")
	p.wantCleanConsole()
}

func openHostileKeys(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	long := strings.Repeat("0123456789abcdef", 64)
	// The expected rendering of each key.
	shown := map[string]string{
		"<script>document.title='owned'</script>":   "<script>document.title='owned'</script>",
		"<img src=x onerror=document.title=1>&amp;": "<img src=x onerror=document.title=1>&amp;",
		"orders/\u202e24":                           "orders/U+202E24",
		" \t ":                                      "U+0020U+0009U+0020",
		"bytes\xff\xfe/end":                         "bytes0xFF 0xFE/end",
		"..":                                        "..",
		"a/../%2e?b#c":                              "a/../%2e?b#c",
		long:                                        long,
	}
	c := newClient(t, cluster)
	for key := range shown {
		hold(t, c, key)
	}
	p := open(t, browser, cluster.urls[active], phone)
	p.show("keys")
	p.await("#keys tbody", "orders/")
	p.inspect("hostile")
	if wide, err := chromedp.Run(p.ctx, chromedp.Evaluate[int64]("document.documentElement.scrollWidth")); err != nil || wide > phone.width {
		t.Errorf("the page is %d pixels wide on a phone of %d, %v", wide, phone.width, err)
	}
	for key, want := range shown {
		link := linkTo(key)
		p.await(link, want[:min(len(want), 40)])
		p.click(link)
		p.await("#key-name", want)
		p.await("#key", "Held by")
		p.click("button[name=close]")
		p.do(chromedp.WaitNotVisible(chromedp.CSS("#key")))
	}
	p.wantCleanConsole()
}

// linkTo selects the link that opens a key.
func linkTo(key string) string { return fmt.Sprintf(`#keys a[href="#key=%s"]`, reference(key)) }

// reference encodes a key as the page does: like encodeURIComponent, or byte by byte if it is not
// valid UTF-8.
func reference(key string) string {
	if strings.ToValidUTF8(key, "") != key {
		return strings.ToLower(strings.ReplaceAll(fmt.Sprintf("% X", " "+key)[2:], " ", "%"))
	}
	return strings.NewReplacer("+", "%20", "%27", "'", "%21", "!", "%28", "(", "%29", ")", "%2A", "*").Replace(url.QueryEscape(key))
}

func turnPages(t *testing.T, browser context.Context, cluster pages, active *clustertest.Node) {
	c := newClient(t, cluster)
	for i := range 1000 {
		hold(t, c, fmt.Sprintf("orders/%d", i))
	}
	p := open(t, browser, cluster.urls[active], desktop)
	p.show("keys")
	p.await("#keys nav", "page 1")
	p.inspect("many")
	p.click("button[name=next]")
	p.await("#keys nav", "page 2")
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "orders/77"))
	poll.UntilNil(t, func() error {
		// The key orders/77 itself, and orders/770 to 779.
		if keys := p.text("#keys tbody"); strings.Count(keys, "orders/77") != 11 || strings.Count(keys, "orders/") != 11 {
			return fmt.Errorf("the keys that begin with orders/77 are %q, want 11", keys)
		}
		return nil
	})
	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "x"))
	p.await("#keys", "No match among the keys that are held")
	p.wantCleanConsole()
}
