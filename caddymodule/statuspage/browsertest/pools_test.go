package browsertest

import (
	"context"
	"io"
	"strings"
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
	p.await("#longest tbody tr:only-child", "“render", "and 1 more", "gpu/{0..3}")
	p.await("#longest td:nth-child(3)", "“train", "and 2 more", "pool: 3 of 4 in use")

	p.click("#pools a")
	p.await("#members tbody", "gpu/0", "gpu/3", "“train", "for ", "free")
	p.await("#queue", "“render")
	p.inspect("pool")
	p.wantCleanConsole()
}

func TestOperatorLearnsWhyPoolIdlesAndRemovesTheWaiter(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	gpus := []string{"gpu/0", "gpu/1", "gpu/2", "gpu/3"}
	hold(t, newClient(t, cluster, client.WithName("repair")), "gpu/3")
	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	queue := func(name string, take int) <-chan error {
		result := make(chan error, 1)
		c := newClient(t, cluster, client.WithName(name))
		go func() {
			_, err := c.AcquireSome(t.Context(), gpus, take)
			result <- err
		}()
		return result
	}

	big := queue("big", 4)
	p.await("#longest tbody", "“big", "4 members at once", `gpu/3 is held by "repair`)
	small := queue("small", 1)
	p.await(problem("pool-idle"), "gpu/{0..3}")
	p.inspectOnEveryScreen("idle-pool")

	p.run(`location.hash = "key=" + encodeURIComponent("gpu/{3..4}")`)
	p.await("#key .state", "its members may still be held")
	p.run(`location.hash = "key=gpu%2F0"`)
	p.await("#key .state", "This key is free.", "a member of the pool gpu/{0..3}, with 2 waiters")
	p.inspectOnEveryScreen("free-member")
	p.click("#key .state a")
	p.await("#queue tr:nth-child(2)", "“small", `behind "big`)
	p.inspectOnEveryScreen("queue")
	p.click("#queue tbody button")
	p.await(".confirm", "Remove “big", "waits for 4 of gpu/{0..3}?")
	p.inspectOnEveryScreen("removal")
	p.click("button[name=confirm]")
	p.await("#key .outcome", "Removed “big")
	p.await("#members", "“small")
	if removed, served := <-big, <-small; removed == nil || served != nil {
		t.Errorf("got %v for the removed waiter and %v for the next, want an error and a grant", removed, served)
	}

	p.click("button[name=close]")
	p.show("history")
	p.await("#history tbody", "removed", "by ops", "held by “repair", "on gpu/3", "wanted 4 of gpu/{0..3}", "queued behind “big")
	p.awaitTrue(`!/\d m?s\b/.test(document.querySelector("#history tbody").innerText)`) // A line could break there.
	p.inspectOnEveryScreen("removed")
}

func TestConfirmationForAMemberNamesTheWaitersOfItsPool(t *testing.T) {
	cluster, node := startOneNode(t)
	hold(t, newClient(t, cluster), "gpu/0", "gpu/1")
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	waiter := newClient(t, cluster, client.WithName("render"))
	go func() { _, _ = waiter.AcquireAny(ctx, []string{"gpu/0", "gpu/1"}) }()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=gpu%2F0", desktop)
	p.click("button[name=release]")
	p.await(".consequence", "The pool gpu/{0..1} has 1 waiter, which may get the key and start at once.")
	if text := p.text(".consequence"); strings.Contains(text, "becomes free") {
		t.Errorf("got %q, although the pool has a waiter", text)
	}
	p.inspectOnEveryScreen("release-of-member")

	leave()
	p.await(".consequence", "The key becomes free.")
	p.editResponses("pools", "body.pools = []; body.more = true")
	p.await(".consequence", "a waiter of a pool may get it at once")
}

func TestConfirmationsSayWhetherAWaiterForTwoMembersCanStart(t *testing.T) {
	cluster, node := startOneNode(t)
	gpus := []string{"gpu/0", "gpu/1"}
	locks := hold(t, newClient(t, cluster), gpus...)
	waiter := newClient(t, cluster, client.WithName("render"))
	go func() { _, _ = waiter.AcquireSome(t.Context(), gpus, 2) }()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=gpu%2F0", desktop)
	p.click("button[name=release]")
	p.await(".consequence", "has 1 waiter. “render", "needs 2 members at once. It would still lack 1, so it goes on waiting.")
	p.inspectOnEveryScreen("release-for-two")
	if err := locks[1].Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.await(".consequence", "Enough will be free, so it may get them and start at once.")

	p.click("button[name=cancel]")
	p.click("#key .state a")
	p.click("#queue tbody button")
	p.await(".consequence", "If members were kept free for it, other waiters may get them and start at once.")
}

func TestReleaseOfAllSaysWhoGetsAMember(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "ana", "A 3600/2 0 gpu/0")
	callAs(t, node, "bob", "A 3600/2 0 gpu/0")
	callAs(t, node, "cat", "A 3600 0 gpu/1")
	waiter := newClient(t, cluster, client.WithName("render"))
	go func() { _, _ = waiter.AcquireAny(t.Context(), []string{"gpu/0", "gpu/1"}) }()

	p := open(t, startBrowser(t), cluster.urls[node]+"#key=gpu%2F0", desktop)
	p.click("button[name=release]")
	p.await(".confirm", "from all 2 holders?", "The pool gpu/{0..1} has 1 waiter, which may get the key and start at once.")
	p.inspectOnEveryScreen("release-all-of-member")
	callAs(t, node, "repair", "A 3600 0 gpu/0")
	p.await(".consequence", "The lock goes to “repair")
}

func TestRemovalSparesTheWaiterThatMovesUp(t *testing.T) {
	const key = "billing/reconciliation/europe_west/subscriptions:nightly"
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	hold(t, newClient(t, cluster), key)
	first, second := newClient(t, cluster, client.WithName("first")), newClient(t, cluster, client.WithName("second"))
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	go func() { _, _ = first.Acquire(ctx, key) }()
	awaitWaiters(t, second, key, 1)
	go func() { _, _ = second.Acquire(t.Context(), key) }()

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]]+"#key="+reference(key), phone)
	p.await("#queue", "“second", `held by "worker`)
	p.click("#queue tbody button")
	p.await(".confirm", "Remove “first")
	p.inspectOnEveryScreen("queue-of-key")
	leave()
	p.await("#key .outcome", "Nothing was removed.")
	p.await("#queue tbody tr:only-child", "“second")

	p.editResponses("keys/", "body.may_remove_waiters = false")
	p.awaitTrue(`!document.querySelector("#queue button")`)
	p.wantCleanConsole()
}

func TestPageShowsFailuresOfAMember(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	c := newClient(t, cluster)
	hold(t, c, "gpu/1")
	for _, outcome := range []error{nil, io.EOF, io.EOF} {
		lock, err := c.AcquireAny(t.Context(), []string{"gpu/0", "gpu/1"})
		if err != nil {
			t.Fatal(err)
		}
		lock.SetOutcome(outcome)
		if err := lock.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#pools", "gpu/0: 2 of 3 recent jobs failed")
	p.inspectOnEveryScreen("failures")
	p.click("#pools a")
	p.await("#members tbody tr:first-child", "gpu/0", "2 of 3 recent jobs failed", "last at")
	p.inspectOnEveryScreen("members")
}

func TestPageSaysThatTheListOfPoolsIsCut(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1})
	c := newClient(t, cluster)
	for _, members := range [][]string{{"a/0", "a/1"}, {"z/0", "z/1"}} {
		hold(t, c, members[0])
		go func() { _, _ = c.AcquireSome(t.Context(), members, 2) }()
	}

	p := open(t, startBrowser(t), cluster.urls[cluster.Nodes[0]], desktop)
	p.await("#pools", "a/{0..1}", "z/{0..1}")
	p.editResponses("pools", "body.pools.length = 1; body.more = true")
	p.await("#pools h2", "only the first 1")
	p.await("#longest tbody", "pool: 1 of 2 in use", "pool: not listed")
	p.inspectOnEveryScreen("cut-pools")
	p.wantCleanConsole()

	p.run(`location.hash = "key=z%2F1"`)
	p.await("#key .state", "This key is free.", "cut after 1 pool,")
	p.inspectOnEveryScreen("unlisted-member")
}

func TestPageSaysWhichHoldersAreDisconnected(t *testing.T) {
	cluster, node := startOneNode(t)
	const anyShard = "L 1 shard/0\nL 1 shard/1\nL 1 shard/2\nA#1 3600 0 -"
	callAs(t, node, "healthy", anyShard)
	dead := callAs(t, node, "dead", anyShard+"\n"+strings.Replace(anyShard, "#1", "#2", 1))

	p := open(t, startBrowser(t), cluster.urls[node], desktop)
	p.await("#pools", "3 of 3 in use")
	if text := p.text("body"); strings.Contains(text, "disconnected") {
		t.Errorf("got %q while all holders are connected", text)
	}

	dead.HangUp()
	p.await("#pools", "3 of 3 in use, 2 holders disconnected")
	p.await("#held tbody", "disconnected for")
	p.await("#verdict[data-level=good]", "Healthy")
	p.inspectOnEveryScreen("disconnected-overview")

	p.click("#pools a")
	p.await("#members tbody", "“dead", "disconnected for", "of its lease left")
	p.inspectOnEveryScreen("disconnected-pool")
	if text := p.text("#members tbody"); strings.Count(text, "disconnected") != 2 {
		t.Errorf("got %q, want two of three holders disconnected", text)
	}

	p.click("button[name=close]")
	p.run(`location.href = "?prefix=shard/#keys"`)
	p.await("#keys tbody", "“dead", "disconnected for")
	p.inspectOnEveryScreen("disconnected-keys")
	p.run(`[...document.querySelectorAll("#keys tbody tr")].find((row) => row.innerText.includes("dead")).querySelector("a").click()`)
	p.await("#key .holder", "“dead", "disconnected for")
}

func TestCandidatesAreInAQueueButNoContention(t *testing.T) {
	cluster, node := startOneNode(t)
	callAs(t, node, "leader", "A 600 0 scheduler")
	callAs(t, node, "standby", "A#1 600 315360000 scheduler")

	p := open(t, startBrowser(t), cluster.urls[node], desktop)
	p.await("#longest", "1 waiter", "No key is contended. Candidates of elections and spreads do not count.")
	p.inspectOnEveryScreen("only-candidates")
	callAs(t, node, "migration", "A#1 600 600 scheduler")
	p.await("#longest tbody td:first-child", "“migration")
	p.click("#longest tbody a")
	p.await("#queue", "“standby", "“migration")
}
