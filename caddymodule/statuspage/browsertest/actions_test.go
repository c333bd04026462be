package browsertest

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// startOneNode starts a node whose raw clients need not ping.
func startOneNode(t *testing.T) (cluster pages, node *clustertest.Node) {
	t.Helper()
	cluster = startPagesOf(t, clustertest.Config{Size: 1, Options: "client_timeout 1h"})
	return cluster, cluster.Nodes[0]
}

// callAs sends requests as a client with this name, and returns once the node has decided or queued them.
func callAs(t *testing.T, node *clustertest.Node, name, requests string) *nodetest.Caller {
	t.Helper()
	c := nodetest.Dial(t, node.Addr)
	c.Call(fmt.Sprintf("H %s.web1.%022d 1", name, lastCaller.Add(1)))
	for reply := c.Call(requests + "\nP"); reply != "P"; {
		reply = c.Receive()
	}
	return c
}

var lastCaller atomic.Int64

// proxyTo returns another URL for a page. onChange serves each DELETE, and can pass it on with forward.
func proxyTo(t *testing.T, page string, onChange func(w http.ResponseWriter, forward func(http.ResponseWriter))) string {
	t.Helper()
	return proxyAll(t, page, func(w http.ResponseWriter, r *http.Request, proxy http.Handler) {
		if r.Method != http.MethodDelete {
			proxy.ServeHTTP(w, r)
			return
		}
		onChange(w, func(w http.ResponseWriter) { proxy.ServeHTTP(w, r) })
	})
}

// proxyAll is like proxyTo for every request.
func proxyAll(t *testing.T, page string, serve func(w http.ResponseWriter, r *http.Request, proxy http.Handler)) string {
	t.Helper()
	target, err := url.Parse(page)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport:    &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, proxy) }))
	t.Cleanup(server.Close)
	return strings.Replace(page, target.Host, server.Listener.Addr().String(), 1)
}

func TestActionWhoseAnswerIsLostEndsWithItsTrueResult(t *testing.T) {
	cluster, node := startOneNode(t)
	var isCutOnce atomic.Bool
	faults := map[string]string{
		"cut": proxyTo(t, cluster.urls[node], func(_ http.ResponseWriter, forward func(http.ResponseWriter)) {
			forward(httptest.NewRecorder())
			panic(http.ErrAbortHandler)
		}),
		// The browser repeats the request by itself, and the node then refuses it.
		"cut-once": proxyTo(t, cluster.urls[node], func(w http.ResponseWriter, forward func(http.ResponseWriter)) {
			if isCutOnce.CompareAndSwap(false, true) {
				forward(httptest.NewRecorder())
				panic(http.ErrAbortHandler)
			}
			forward(w)
		}),
		"gateway": proxyTo(t, cluster.urls[node], func(w http.ResponseWriter, forward func(http.ResponseWriter)) {
			forward(httptest.NewRecorder())
			w.WriteHeader(http.StatusGatewayTimeout)
		}),
	}
	browser := startBrowser(t)

	for fault, page := range faults {
		for action, c := range map[string]struct {
			leases                  []string
			button, outcome, holder string
		}{
			"one":    {[]string{"3600"}, "button[name=release]", "The lock held by “stuck on web1”", "“next"},
			"all":    {[]string{"3600/2", "3600/2"}, "button[name=release]", "The locks of all 2 holders have ended.", "“next"},
			"remove": {[]string{"3600"}, "#queue button", "has left the queue.", "“stuck"},
		} {
			t.Run(fault+"/"+action, func(t *testing.T) {
				isCutOnce.Store(false)
				key := fault + "." + action
				for _, lease := range c.leases {
					callAs(t, node, "stuck", "A "+lease+" 0 "+key)
				}
				callAs(t, node, "next", "A 3600 0 "+key)

				p := open(t, browser, page+"#key="+key, desktop)
				p.await("#queue", "“next")
				p.click(c.button)
				p.click("button[name=confirm]")
				p.await(".outcome", c.outcome)
				p.await("#key .holder", c.holder)
				p.do(chromedp.WaitNotVisible(chromedp.CSS(".confirm")))
			})
		}
	}
}

func TestActionThatNeverArrivedCanBeRepeated(t *testing.T) {
	cluster, node := startOneNode(t)
	var isCut atomic.Bool
	isCut.Store(true)
	page := proxyTo(t, cluster.urls[node], func(w http.ResponseWriter, forward func(http.ResponseWriter)) {
		if isCut.Load() {
			panic(http.ErrAbortHandler)
		}
		forward(w)
	})
	callAs(t, node, "stuck", "A 3600 0 k")

	p := open(t, startBrowser(t), page+"#key=k", phone)
	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.await(".outcome", "did not answer", "may have been released")
	p.inspect("unanswered")
	p.click("button[name=cancel]")
	p.await(".outcome", "may have been released")

	p.click("button[name=release]")
	p.click("button[name=confirm]")
	p.await(".outcome", "did not answer")
	isCut.Store(false)
	p.click("button[name=confirm]")
	p.await(".outcome", "Released the lock held by “stuck")
}

func TestRemovalWithoutAnAnswerIsNotCalledASuccess(t *testing.T) {
	cluster, node := startOneNode(t)
	page := proxyTo(t, cluster.urls[node], func(http.ResponseWriter, func(http.ResponseWriter)) { panic(http.ErrAbortHandler) })
	holder := nodetest.Dial(t, node.Addr)
	token := holder.Acquire("3600", "k")
	callAs(t, node, "next", "A+note=acme 3600 0 k")

	p := open(t, startBrowser(t), page+"#key=k", phone)
	p.click("#queue button")
	p.click("button[name=confirm]")
	p.await(".outcome", "may have been removed", "Confirming again removes no other waiter.")

	holder.Release(token, "k")
	p.await("#key .holder", "“next")
	p.await(".outcome", "unless it got the lock", "Note: acme")
	p.inspect("removal-unanswered")
}

func TestNodeThatWaitsAfterACopyOffersNoChangeUntilItTakesOne(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600/2 0 k")
	callAs(t, node, "bob", "A 3600/2 0 k")
	callAs(t, node, "next", "A#7 3600 0 k")
	node.Kill()
	original := node.DataDir() + ".original"
	if err := errors.Join(os.Rename(node.DataDir(), original), os.CopyFS(node.DataDir(), os.DirFS(original))); err != nil {
		t.Fatal(err)
	}
	node.Start()
	defer node.Kill()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
	p.await("#holders", "“ana", "“bob")
	p.await("#key .elsewhere", "To force-release it", "wait for another", "caddylock recover")
	p.awaitTrue(`![...document.querySelectorAll("#key :is(td button, [name=release])")].some((button) => button.checkVisibility())`)
	p.inspectOnEveryScreen("copied")

	p.editResponses("status", "delete body.doubt")
	p.do(chromedp.WaitVisible(chromedp.CSS("button[name=release]")), chromedp.WaitVisible(chromedp.CSS("#holders td button")))
}

func TestConfirmationNamesTheCurrentNextHolder(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "stuck", "A 3600 0 k")
	first := callAs(t, node, "first", "A#7 3600 0 k")
	second := callAs(t, node, "second", "A#7 3600 0 k")

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
	p.click("button[name=release]")
	p.await(".consequence", "The lock goes to “first")
	first.Call("C#7 k")
	p.await(".consequence", "The lock goes to “second")
	second.Call("C#7 k")
	p.await(".consequence", "The key becomes free.")
	p.awaitFocus("button[name=cancel]")
}

func TestReleaseOfAllIsWithdrawnOnceThoseHoldersHaveLeft(t *testing.T) {
	cluster, node := startOneNode(t)
	c := newClient(t, cluster)
	earlier := []*client.Lock{share(t, c, 1, client.Shared()), share(t, c, 1, client.Shared())}

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=doc", desktop)
	p.click("button[name=release]")
	p.await(".confirm", "from all 2 holders?")
	share(t, c, 2, client.Shared())
	for _, lock := range earlier {
		if err := lock.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.await(".outcome", "Nothing was released.")
}

func TestBothButtonsOfALongConfirmationAreInView(t *testing.T) {
	cluster, node := startOneNode(t)
	key := strings.Repeat("billing/exports/", 8) + "nightly"
	note := url.PathEscape(strings.Repeat("Reserved for the customer demo. ", 15))
	callAs(t, node, "gitlab-runner-deploy-production.sh", "A+note="+note+" 3600 0 "+key)
	callAs(t, node, "gitlab-runner-deploy-production.sh", "A+note="+note+" 3600 0 "+key)

	browser := startBrowser(t)
	for _, s := range []screen{smallPhone, phone} {
		p := open(t, browser, cluster.urls[node]+"#key="+reference(key), s)
		for action, button := range map[string]string{"release": "button[name=release]", "remove": "#queue button"} {
			p.click(button)
			p.awaitInDialogsView("button[name=cancel]")
			p.awaitInDialogsView("button[name=confirm]")
			p.inspect(fmt.Sprintf("long-%s-%d", action, s.width))
			p.click("button[name=cancel]")
		}
	}
}

func TestResultOfAnActionIsInViewBesideALongKeyAndNote(t *testing.T) {
	cluster, node := startOneNode(t)
	note := url.PathEscape(strings.Repeat("Reserved for the customer demo. ", 15))
	browser := startBrowser(t)
	for _, s := range []screen{smallPhone, phone} {
		key := strings.Repeat("billing/exports/", 12) + fmt.Sprint(s.width)
		for _, name := range []string{"stuck", "next", "last"} {
			callAs(t, node, name, "A+note="+note+" 3600 0 "+key)
		}

		p := open(t, browser, cluster.urls[node]+"#key="+reference(key), s)
		for _, c := range []struct{ action, button, outcome, queue string }{
			{"release", "button[name=release]", "Released the lock held by “stuck", "#queue tr:only-child td"},
			{"remove", "#queue button", "Removed “last", "#queue table[hidden]"},
		} {
			p.click(c.button)
			p.click("button[name=confirm]")
			p.await(".outcome", c.outcome)
			p.awaitTrue(fmt.Sprintf("document.querySelector(%q) !== null", c.queue))
			p.awaitInDialogsView(".outcome")
			p.inspect(fmt.Sprintf("result-%s-%d", c.action, s.width))
		}
	}
}

// awaitInDialogsView waits until the whole of an element is in the part of the dialog that the screen shows.
func (p *tab) awaitInDialogsView(selector string) {
	p.t.Helper()
	p.awaitTrue(fmt.Sprintf(`{
		const box = document.querySelector(%q).getBoundingClientRect(), view = document.querySelector("#key").getBoundingClientRect();
		view.top <= box.top && box.bottom <= Math.min(view.bottom, innerHeight);
	}`, selector))
}
