package compat

import (
	"net/http"
	"strings"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// recordEverything has the options with which a node's history keeps all that [prober.history] causes.
const recordEverything = "monitor job 1h\nlong_wait 1ms"

// insights records what a node reports only after trouble: a doubt, a reached limit, a deadlock, a
// monitored key, and the history.
func (p *prober) insights() {
	config := singleNode("")
	config.Options += "\n" + recordEverything
	cluster := clustertest.Start(p.t, config)
	node := cluster.Nodes[0]
	troubled := &prober{t: p.t, found: p.found, active: node}
	look := func() {
		p.request(node, http.MethodGet, "/lock/status", "")
		troubled.command("status")
		p.metrics(node)
	}

	stageDoubt(p.t, cluster)
	node.Start()
	awaitDoubt(p.t, node)
	look()
	p.request(node, http.MethodPost, "/lock/recover", "")
	cluster.AwaitActive(node)

	troubled.history()
	troubled.deadlock()
	troubled.dial().Expect("A 99999999 0 k", "E A bad-lease k")
	for _, field := range []string{`"advice"`, `"lasted"`, `"last_grant":"`} {
		awaitInStatus(p.t, node, field)
	}
	look()
}

// history causes a long wait, a forced release, a colleague's release, scheduled runs and an expiry. It
// records their reports.
func (p *prober) history() {
	holder, waiter := p.dial(), p.dial()
	holder.Call("H holder.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	waiter.Call("H waiter.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	token := nodetest.TokenOf(p.t, holder.Call("A+note=demo 600 0 slow"))
	waiter.Expect("A+note=next 600 0.02 slow", "T slow")
	p.request(p.active, http.MethodDelete, "/lock/keys/slow?token=", token)
	waiter.Call("R+manual " + holder.Acquire("600", "staging") + " staging")
	holder.Call("R+final " + holder.Acquire("600", "job") + " job")
	holder.Call("R+final+outcome=ok " + holder.Acquire("600", "job") + " job")
	holder.Call("R+final+outcome=3 " + holder.Acquire("600", "job") + " job")
	holder.Acquire("0.001", "brief")
	poll.Until(p.t, "the history has the expiry", func() bool {
		records, _ := p.active.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/history", "")
		return strings.Contains(records, `"brief"`)
	})

	for _, route := range []string{"", "?limit=1", "?key=slow", "?contains=low", "?prefix=jobs/*", "?fold=true&routine=false&local=true", "/contended", "/series"} {
		p.request(p.active, http.MethodGet, "/lock/history"+route, "")
	}
	p.command("history")
}

// deadlock makes two clients wait for each other's key.
func (p *prober) deadlock() {
	left, right := p.dial(), p.dial()
	left.Greet("left.host.aaaaaaaaaaaaaaaaaaaaaa", 1)
	right.Greet("right.host.bbbbbbbbbbbbbbbbbbbbbb", 1)
	left.Acquire("600", "left")
	right.Acquire("600", "right")
	left.Send("A 600 0 right")
	right.Send("A 600 0 left")
}
