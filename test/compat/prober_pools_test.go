package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// pools records the protocol's extensions, and how the commands and the admin API take and show a pool.
func (p *prober) pools() {
	node := clustertest.Start(p.t, singleNode("")).Nodes[0]
	single := &prober{t: p.t, found: p.found, active: node}
	single.extensions()

	seedPool(p.t, node)
	for _, route := range []string{"/lock/pools", "/lock/pools?limit=1", "/lock/contended"} {
		p.request(node, http.MethodGet, route, "")
	}
	single.command("pools")
	single.command("acquire --any db/{1..3} --take 2 --try --lease 1ms")
	for _, args := range []string{
		"run --any gpu/{0..2} --try -- true", "run gpu/0 --or spare --try -- true", "run --any db/{1..3} --take 4 -- true",
	} {
		p.found.add("caddy lock %s: exit code %d", args, p.exitCode(single.lock(args)))
	}
}

// extensions records the server's abilities, and uses each.
func (p *prober) extensions() {
	for _, ability := range strings.Fields(p.dial().Call("K 0 can facts"))[1:] {
		p.found.add("protocol ability %s", ability)
	}

	p.converse(
		"H facts........... 1", "A#1+offer 30/2 0 facts", "K#2+raise=3 TOKEN 30 facts", "K#3+extend TOKEN 1 facts",
		"K#4+final+outcome=ok TOKEN 30 facts", "R#5+outcome=3+unknown=1 TOKEN facts",
	)

	p.dial().Acquire("600", "full")
	waiter := p.dial()
	waiter.Send("A 600 0 full")
	waiter.Expect("P", "P")
	p.converse("A+queue=1 30 0 full")

	const list = "L 1 disk/a\nL 1 disk/b\n"
	p.converse(
		"H pools........... 1", "L 0 disk/a\nL 1 disk/b\nA#1 600 0 -", list+"A#2 600 try -", list+"A#3+recheck 600 try -",
		list+"C 2 -", list+"A#4 0 0 -",
	)
}

// fleet records what a back end gets from the directive's option per_upstream, and what the proxy reports
// meanwhile. Proxies of two releases share a back end only if they derive the same key for it.
func (p *prober) fleet() {
	arrived, finish := make(chan string, 1), make(chan struct{})
	backEnd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		arrived <- r.Header.Get("Lock-Key")
		w.(http.Flusher).Flush()
		<-finish
	}))
	defer backEnd.Close()
	defer close(finish)

	site, upstream := ports.Free(p.t), backEnd.Listener.Addr().String()
	config := singleNode("")
	config.Configure = func(_ *clustertest.Node, base string) string { return base + fmt.Sprintf(fleetSite, site, upstream) }
	cluster := clustertest.New(p.t, config) // Start would take the client of the directive for a leak.
	startAll(cluster)
	node := cluster.Nodes[0]
	nodetest.Dial(p.t, site).HangUp() // The site may start after the lock listener.

	client := http.Client{Timeout: clustertest.Timeout}
	running, err := client.Get("http://" + site)
	if err != nil {
		p.t.Fatal(err)
	}
	defer running.Body.Close()
	if running.StatusCode != http.StatusOK {
		p.t.Fatalf("the proxy answered %s", running.Status)
	}

	p.found.add("directive per_upstream | key %s", strings.Replace(<-arrived, upstream, "ADDRESS", 1))
	p.found.addAnswer("directive per_upstream, key held", fetch(p.t, http.MethodGet, site, ""))
	p.request(node, http.MethodGet, "/lock/requests", "")
	p.metrics(node)
}

// fleetSite is the format of a site with one back end. Its arguments are the two addresses.
const fleetSite = `http://%s {
	bind 127.0.0.1
	lock fleet {
		per_upstream
		wait try
	}
	reverse_proxy %s {
		lb_policy lock
		header_up Lock-Key {http.lock.key}
	}
}
`
