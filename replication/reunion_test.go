package replication

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/oplog"
)

// grantedElsewhere returns a lock that another node granted in a greater generation.
func grantedElsewhere(h *host) lockcore.Held {
	return lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(h.node.Status().Generation+2, 1, 1),
		Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}
}

// receiveReply is like receive, but skips notices.
func (p *caller) receiveReply() string {
	line := p.receive()
	for strings.HasPrefix(line, "M ") {
		line = p.receive()
	}
	return line
}

func parseToken(t testing.TB, token string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(token, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A holder from the other active node must be able to renew, and its key must not be granted again.
func TestClientsWaitForRivalGrants(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withRival(t, h)
	generation := h.node.Status().Generation
	held := lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(generation-2, 1, 1), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}

	addr := h.listen()
	call := func() *caller {
		sock, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		return newCaller(t, sock)
	}
	holder, newcomer := call(), call()
	holder.send(fmt.Sprintf("K %d 60 k", held.Token))
	newcomer.send("A 60 try k")
	for _, p := range []*caller{holder, newcomer} {
		p.expect("P", "P") // The earlier request has been read.
	}
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: generation}))
	if got, want := holder.receive(), fmt.Sprintf("K %d k", held.Token); got != want {
		t.Errorf("holder: got %q, want %q", got, want)
	}
	if got := newcomer.receive(); got != "T k" {
		t.Errorf("newcomer: got %q, want T", got)
	}
}

// The other active node may be gone again.
func TestWaitForRivalGrantsTimesOut(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	withRival(t, h)
	p := h.connect()
	p.acquire("60", "k")
}

// A holder may switch to this node before the other node's grants arrive.
func TestLockReleasedBeforeMergeIsNotMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	h.connect().expect(fmt.Sprintf("R %d k", held.Token), "E R not-held k")
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	h.connect().acquire("60", "k")
}

// A client that knows a lock's token must not end the lock by releasing another key that it has
// rights to.
func TestTombstoneAppliesOnlyToItsKey(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Key: "mine"}}, nil)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	p := h.connect()
	p.expect(fmt.Sprintf("R %d k", held.Token), "E R denied k")
	p.expect(fmt.Sprintf("R %d mine", held.Token), "E R not-held mine")
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	if lock, _, _ := h.node.Lock("k"); lock.Token != held.Token {
		t.Errorf("got lock %+v, want the other node's", lock)
	}
}

// After a partition a node still has locks that were released on the other side.
func TestRivalTombstoneReleasesLock(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	holder, next := h.connect(), h.connect()
	token := parseToken(t, holder.acquire("60", "k"))
	next.send("A 60 60 k")
	next.expect("P", "P")
	other.claimActive(t, h)
	other.send(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}, {token, []byte("unknown")}}}))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	if got := parseToken(t, tokenOf(t, next.receiveReply())); got <= token {
		t.Errorf("got token %d, want more than %d", got, token)
	}
}

func TestKeyRegrantedByRivalKeepsNewHolder(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	token := parseToken(t, h.connect().acquire("60", "k"))
	next := h.connect()
	next.send("A 60 1 k")
	next.expect("P", "P")
	granted := grantedElsewhere(h)
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted))
	other.send(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}}}))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	if got := next.receiveReply(); got != "T k" {
		t.Errorf("waiter: got %q, want T", got)
	}
}

// While the node cannot decide, it postpones grants and tombstones and keeps their order.
func TestPostponedTombstonesApplyAfterGrants(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	token := parseToken(t, h.connect().acquire("60", "k"))
	granted := grantedElsewhere(h)
	other.claimActive(t, h)
	l := h.node.control.links[peerAddr]
	h.node.control.mu.Lock()
	l.postponed = [][]byte{oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted)}
	h.node.control.mu.Unlock()
	other.send(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}}}))
	if lock, _, _ := h.node.Lock("k"); lock.Token != token {
		t.Errorf("got lock %+v, want the old one until the merge", lock)
	}
	h.node.control.mu.Lock()
	h.node.takePostponed()
	h.node.control.mu.Unlock()
	if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
		t.Errorf("got lock %+v, want the other node's", lock)
	}
}

// The other node missed the release and sends the lock as held.
func TestLockReleasedDuringPartitionIsNotMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	p := h.connect()
	token := parseToken(t, p.acquire("60", "k"))
	other.catchUp(t, h.node)
	other.events.Down(other, nil)
	p.expect(fmt.Sprintf("R %d k", token), fmt.Sprintf("R %d k", token))
	other.events.Up(other)
	other.claimActive(t, h)
	held := lockcore.Held{Key: []byte("k"), Token: token, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	h.connect().acquire("60", "k")
}

func TestAllTombstonesAreSentWithinMessageLimit(t *testing.T) {
	t.Parallel()
	n := NewNode()
	want := make(map[release]bool)
	for i := range uint64(1000) {
		key := fmt.Sprintf("%0*d", 1+i%wire.MaxKey, i)
		n.releases.add(i+1, []byte(key))
		want[release{Token: i + 1, Key: key}] = true
	}
	l := &link{wire: &stubLink{}}
	n.sendReleases(l)
	for frame := range framesOf(l.queued) {
		var msg releasesMessage
		if err := oplog.ReadControl(frame[1:], &msg); err != nil {
			t.Fatal(err)
		}
		for _, past := range msg.Released {
			delete(want, release{Token: past.Token, Key: string(past.Key)})
		}
	}
	if len(want) > 0 {
		t.Errorf("%d tombstones were not sent", len(want))
	}
}

// Clients resend tens of thousands of releases after a failover. Releases of known tokens must not
// evict the few tombstones that another node needs.
func TestResentReleasesEvictNoTombstone(t *testing.T) {
	t.Parallel()
	n := NewNode()
	n.records.Store(true)
	c := &Conn{node: n, owner: &lockcore.Owner{}}
	const last = 4 * maxReleases
	n.releases.know(lockcore.Token(5, 1, last))
	c.refused(lockcore.Token(5, 1, last+1), []byte("unknown"))
	for i := range uint64(last) {
		c.refused(lockcore.Token(5, 1, i), []byte("known"))
	}
	if !n.releases.has(lockcore.Token(5, 1, last+1), []byte("unknown"), entitled) {
		t.Error("the tombstone of the unknown token was evicted")
	}
}

// Otherwise a stop right after a partition heals would lose this node's grants.
func TestShutdownWaitsUntilGrantsAreMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	other.events.Down(other, nil)
	env := h.env()
	env.Cluster = clusterOf(peerAddr, selfAddr)
	h.node.Reconfigure(env)
	other.lead(t, h)
	h.node.BeginShutdown()
	if !h.node.Leaving() {
		t.Error("the shutdown does not wait for the merge")
	}
	other.send(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: leaderGeneration, Resume: true}))
	if h.node.Leaving() {
		t.Error("the shutdown still waits after the merge")
	}
}

// An operator may remove the peer as soon as the partition heals.
func TestGrantsOfRemovedPeerAreMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	granted := grantedElsewhere(h)
	other.claimActive(t, h)
	h.node.control.mu.Lock()
	h.node.control.links[peerAddr].postponed = [][]byte{oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted)}
	h.node.control.mu.Unlock()
	env := h.env()
	env.Cluster = clusterOf(selfAddr, "another:7301")
	h.node.Reconfigure(env)
	h.node.tick()
	if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
		t.Errorf("got lock %+v, want the other node's", lock)
	}
}

func TestHealingDelaysClientsOnlyWhileItLasts(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *host, *fakePeer){
		"the grants arrive": func(t *testing.T, h *host, p *fakePeer) { p.sendGrants(t, h) },
		"the link breaks":   func(_ *testing.T, _ *host, p *fakePeer) { p.disconnect() },
		"it times out":      func(*testing.T, *host, *fakePeer) { time.Sleep(longestReunion) },
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			other, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
			for range 3 {
				other.claimActive(t, h)
				c.send("Q k").expect(t)
				end(t, h, other)
				c.expect(t, "Q 0 ")
				other.disconnect()
				other.connect(t, h)
				time.Sleep(2 * longestReunion)
			}
		})
	}
}

func TestKillDuringHealingLeaksNothing(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		withStandbys(t, h, peerAddr)[0].claimActive(t, h)
		h.connectAsync().send("A 30 0 k", "Q k").expect(t)
		h.kill()
		h.checkIdle()
	})
}

func TestTombstoneAppliesToRivalOfSameGeneration(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		theirs := grantedElsewhere(h)
		theirs.Token = lockcore.Token(h.node.Status().Generation, 1, 1)
		c.send(fmt.Sprintf("R %d k", theirs.Token)).expect(t, "E R not-held k")
		other.claimActive(t, h)
		other.sendGrants(t, h, theirs)
		c.acquire(t, "60", "k")
	})
}
