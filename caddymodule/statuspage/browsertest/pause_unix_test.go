//go:build unix

package browsertest

import (
	"syscall"
	"testing"
)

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
