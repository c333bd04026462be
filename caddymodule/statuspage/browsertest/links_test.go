package browsertest

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

// startProxiedPages serves the nodes' pages at /0/, /1/ and /2/ of one site, and returns its URL.
// The link for the last node wrongly leads to the second.
func startProxiedPages(t *testing.T, cluster *clustertest.Cluster) string {
	t.Helper()
	addrs, proxy, routes := cluster.Addrs(), ports.Free(t), ""
	for i, node := range cluster.Nodes {
		site := ports.Free(t)
		routes += fmt.Sprintf("handle /%d* {\nreverse_proxy %s {\nheader_up Host {upstream_hostport}\ntransport http {\nkeepalive off\n}\n}\n}\n", i, site)
		config := cluster.Config(node, addrs...) + fmt.Sprintf(`http://%s {
			handle_path /%d* {
				lock_status {
					force_release
					link %s http://%s/0/
					link %s /1/
					link %s /1
				}
			}
		}`, site, i, addrs[0], proxy, addrs[1], addrs[2])
		if i == len(addrs)-1 {
			config += fmt.Sprintf("\nhttp://%s {\n%s}\n", proxy, routes)
		}
		node.Write(config)
		node.Reload()
	}
	return "http://" + proxy
}

func TestLinksBehindProxy(t *testing.T) {
	cluster := clustertest.Start(t, clustertest.Config{})
	url, addrs := startProxiedPages(t, cluster), cluster.Addrs()
	hold(t, newClient(t, pages{Cluster: cluster}), "deploy/prod")

	p := open(t, startBrowser(t), url+"/1/#key=deploy%2Fprod", phone)
	p.await("#key .elsewhere a", addrs[0])
	p.inspect("link-to-active")
	p.click("#key .elsewhere a")
	p.await("#source", "seen from "+addrs[0])
	p.await("#key", "deploy/prod", "Force-release…")
	if warning := p.text(".wrong-node"); warning != "" {
		t.Errorf("a correct link gets the warning %q", warning)
	}

	p.click("button[name=close]")
	p.show("cluster")
	p.click("#cluster tr:nth-child(3) a")
	p.await(".wrong-node", "The link was for "+addrs[2]+", but this page shows "+addrs[1])
	p.inspect("wrong-link")
}

// The test only computes these URLs and opens none of them.
func TestGuessedLinks(t *testing.T) {
	cluster := startPages(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()], desktop)
	p.show("cluster")
	p.await("#cluster", "The links are guessed")
	p.run(`import("./links.js").then((links) => window.guessPage = links.guessPage)`)
	p.awaitTrue(`"guessPage" in window`)
	for _, c := range []struct{ page, node, peer, want string }{
		{"http://192.0.2.1:8080/locks/?prefix=a#key=b", "192.0.2.1:7301", "192.0.2.2:7301", "http://192.0.2.2:8080/locks/"},
		{"https://a.example/", "A.example:7301", "b.example:7302", "https://b.example/"},
		{"http://[2001:db8::1]:81/", "[2001:db8::1]:7301", "[2001:db8::2]:7301", "http://[2001:db8::2]:81/"},
		{"http://127.0.0.1:7311/", "127.0.0.1:7301", "127.0.0.1:7303", "http://127.0.0.1:7313/"},
		{"http://localhost:7312/", "127.0.0.1:7302", "127.0.0.1:7301", "http://localhost:7311/"},
		{"https://proxy.example/a/", "192.0.2.1:7301", "192.0.2.2:7301", "null"},
		{"http://localhost:8080/", "lock-0.example:7301", "lock-1.example:7301", "null"},
		{"https://a.example/", "a.example:7301", "a.example:7302", "null"},
		{"http://a.example:65535/", "a.example:7301", "a.example:7302", "null"},
	} {
		got, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](fmt.Sprintf("String(guessPage(%q, %q, %q))", c.page, c.node, c.peer)))
		if err != nil || got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}
