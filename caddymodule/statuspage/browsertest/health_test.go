package browsertest

import (
	"strings"
	"testing"
)

func TestPageShowsHandoffAndOutage(t *testing.T) {
	cluster := startPages(t)
	browser := startBrowser(t)
	survivor := cluster.Active()
	p := open(t, browser, cluster.urls[survivor], desktop)
	p.await("#verdict", "Both standbys are in sync.")

	survivor.HandOff()
	p.await("#events", "This node is handing off", "This node is stepping down")

	others := cluster.Others(survivor)
	for _, node := range others {
		node.Kill()
	}
	p.await("#verdict strong", "2 of 3 nodes are unreachable")
	p.await("#verdict", "✕", survivor.Addr+" is active.", "locks can be lost if the active node crashes",
		others[0].Addr+" is unreachable.", others[1].Addr+" is unreachable.")
	p.await("#cluster .bad", "unreachable")
	p.awaitTrue(`new Set([".bad", ".good"].map((state) => getComputedStyle(document.querySelector("#cluster " + state)).color)).size === 2`)

	const rawError = "connection refused"
	p.await("#verdict details + details", others[1].Addr) // Both dials have failed.
	p.click("#verdict summary")
	p.await("#verdict details", rawError)
	p.screenshot("outage")
	p.click("#verdict summary")
	if text := p.text("body"); strings.Contains(text, rawError) {
		t.Errorf("the raw error is visible while its details are closed:\n%s", text)
	}
	p.wantCleanConsole()
}

// The test edits the node's responses, because it has no binary of an older release.
func TestPageNamesOlderPeer(t *testing.T) {
	cluster := startPages(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()], desktop)
	p.run(`const parse = Response.prototype.json;
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			Object.assign(body.peers?.[2] ?? {}, { blocks_shared: true, copy_withheld: true });
			return body;
		}`)
	p.await("#verdict", "!", "Shared locks are refused until "+cluster.Nodes[2].Addr)
	p.await("#cluster", "no copy, needs an upgrade")
}

// The test edits the node's responses, to show each state without waiting for it.
func TestPageShowsJournalAndQuorum(t *testing.T) {
	cluster := startPages(t)
	p := open(t, startBrowser(t), cluster.urls[cluster.Active()], desktop)
	p.await("#source", "journal on · replication ")
	p.run(`const parse = Response.prototype.json;
		window.edit = { journal: { mode: "on", error: "disk full" }, replication: "sync", switching: "a peer is down" };
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			body.peers?.forEach((peer, index) => peer.voter = index < 2);
			return body.peers ? Object.assign(body, window.edit) : body;
		}`)
	p.await("#verdict", "!", "a crash would lose this node's locks", "Replication is still sync: a peer is down.")

	p.run(`window.edit = { doubt: { cause: "a lost journal", wait: 60 } }`)
	p.await("#cluster .bad", "grants nothing")

	p.run(`window.edit = { replication: "quorum", quorum: { voters: 2, reachable: 2, needed: 2, majority: true } }`)
	p.await("#verdict", "One more failure stops the service.", cluster.Nodes[2].Addr+" is not a voter yet.")
	p.await("#cluster", "in sync, not a voter yet")

	p.run(`Object.assign(window.edit.quorum, { reachable: 1, majority: false, error: "a voter is down" })`)
	p.await("#verdict", "✕", "No majority", "1 of 2 voters and needs 2", "Quorum: a voter is down.", "caddylock recover")
	p.screenshot("no-majority")

	p.run(`window.edit = { active: "", quorum: { voters: 0, reachable: 0, needed: 3, majority: false, error: "the first start needs all nodes" } }`)
	p.await("#verdict", "Not in a quorum yet", "the first start needs all nodes")
	p.await("#cluster", "waiting for the quorum")
	p.wantCleanConsole()
}
