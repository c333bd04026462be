//go:build unix

package browsertest

import (
	"encoding/json"
	"net/http"
	"slices"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestPausedNodeNeverShowsItsOldHolderAsLive(t *testing.T) {
	for name, config := range map[string]clustertest.Config{
		"pair":   {Size: 2, Options: "client_timeout 1h\nfailback_delay 1h"},
		"quorum": {Options: "client_timeout 1h\nfailback_delay 1h\nreplication quorum"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := startPagesOf(t, config)
			paused := cluster.Active()
			token := callAs(t, paused, "old", "Q k").Acquire("3600", "k")
			cluster.AwaitInSync()
			p := open(t, startBrowser(t), cluster.urls[paused]+"#keys", desktop)
			p.await("#keys tbody", "“old")
			p.await("#live", "live, ")

			p.watchHeader()
			paused.Signal(syscall.SIGSTOP)
			defer paused.Signal(syscall.SIGCONT)
			p.run(`window.pausedAt = Date.now()`)
			others, isActive := cluster.Others(paused), func(n *clustertest.Node) bool {
				status, _ := n.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/status", "")
				var source struct{ Role string }
				return json.Unmarshal([]byte(status), &source) == nil && source.Role == "active"
			}
			poll.Until(t, "another node is active", func() bool { return slices.ContainsFunc(others, isActive) })
			successor := others[slices.IndexFunc(others, isActive)]
			nodetest.Dial(t, successor.Addr).Release(token, "k")
			callAs(t, successor, "new", "A 3600 0 k")

			// The page gives up "live" and "Healthy" by the age of its data, before any request has failed.
			p.awaitTrue(`words.length > 1 && !document.querySelector("#light").textContent.includes("Healthy")`)
			if words := p.headerWords(); !slices.Equal(words[:2], []string{"live", "delayed"}) {
				t.Errorf("the header said %q, want live and then delayed", words)
			}

			p.run(`window.lies = [];
				new MutationObserver(() => {
					const [header, moment, rows] = ["#live", "#keys .moment", "#keys tbody"].map((part) => document.querySelector(part).textContent);
					const isDatedLater = moment.includes("as of") && !(` + isDatedBy("#keys .moment", "pausedAt") + `);
					if (rows.includes("“old") && (header.startsWith("live") || isDatedLater)) {
						lies.push(header + "; " + moment);
					}
				}).observe(document.body, { childList: true, subtree: true })`)
			p.await("#live", "not live") // By then, the list has asked again.
			paused.Signal(syscall.SIGCONT)
			p.await("#keys tbody", "“new")
			p.await("#live", "live, ")
			p.awaitTrue(`lies.length === 0`)
		})
	}
}

func TestNoViewOfACutOffNodeIsLive(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Options: "replication quorum\nclient_timeout 1h\nmonitor nightly 1h"})
	active := cluster.Active()
	cutOff := cluster.Others(active)[1]
	job := nodetest.Dial(t, active.Addr)
	job.Call("R+outcome=ok " + job.Acquire("60", "nightly") + " nightly")
	cluster.AwaitInSync()
	cutOff.Stop()
	job.Call("R+outcome=3 " + job.Acquire("60", "nightly") + " nightly")

	signalOthers := func(signal syscall.Signal) {
		for _, other := range cluster.Others(cutOff) {
			other.Signal(signal)
		}
	}
	signalOthers(syscall.SIGSTOP)
	defer signalOthers(syscall.SIGCONT)
	cutOff.Start()
	poll.UntilNil(t, func() error {
		_, err := cutOff.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/status", "")
		return err
	})

	p := open(t, startBrowser(t), cluster.urls[cutOff]+"#jobs", desktop)
	p.await("#jobs", "nightly", "not known", "own copy")
	p.inspectOnEveryScreen("cut-off-jobs")
	for _, view := range []string{"history", "cluster", "keys", "overview", "jobs"} {
		p.show(view)
		p.await("#live", "not live")
	}

	signalOthers(syscall.SIGCONT)
	p.await("#jobs", "failing", "exit code 3")
	p.await("#live", "live, ")
}

func TestForceReleaseAtAPausedNodeEndsWithItsTrueResult(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "stuck", "A 3600 0 k")
	callAs(t, node, "next", "A 3600 0 k")
	p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
	p.click("button[name=release]")

	node.Signal(syscall.SIGSTOP)
	defer node.Signal(syscall.SIGCONT)
	p.click("button[name=confirm]")
	p.await(".outcome", "did not answer", "may have been released")
	p.await(".confirm", "held by “stuck")
	p.awaitTrue(`document.querySelector("button[name=release]").hidden`)
	p.inspect("paused")

	// The node may drop a request that the browser has given up. A second one has the same target.
	node.Signal(syscall.SIGCONT)
	p.run(`document.querySelector("button[name=confirm]").click()`)
	p.await("#key .holder", "“next")
	p.awaitTrue(`/^(Released the|The) lock held by “stuck/.test(document.querySelector(".outcome").innerText)`)
	p.inspect("resumed")
}
