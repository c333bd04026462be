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

// grantedElsewhere is a lock that a node granted in a greater generation.
func grantedElsewhere(h *host) lockcore.Held {
	return lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(h.node.Status().Generation+2, 1, 1),
		Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}
}

// answer is hear without what the node says of itself.
func (p *phone) answer() string {
	line := p.hear()
	for strings.HasPrefix(line, "M ") {
		line = p.hear()
	}
	return line
}

// number reads a token.
func number(t testing.TB, token string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(token, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A holder of the other node's is no stranger, and nobody is granted its key.
func TestClientsWaitForWhatAnotherActiveNodeGranted(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := besideAnother(t, h)
	generation := h.node.Status().Generation
	held := lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(generation-2, 1, 1), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}

	addr := h.listen()
	call := func() *phone {
		sock, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		return newPhone(t, sock)
	}
	holder, newcomer := call(), call()
	holder.say(fmt.Sprintf("K %d 60 k", held.Token))
	newcomer.say("A 60 try k")
	for _, p := range []*phone{holder, newcomer} {
		p.expect("P", "P") // what came before has been looked at
	}
	other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: generation}))
	if got, want := holder.hear(), fmt.Sprintf("K %d k", held.Token); got != want {
		t.Errorf("the holder is answered by %q, want %q", got, want)
	}
	if got := newcomer.hear(); got != "T k" {
		t.Errorf("a newcomer is answered by %q, want T", got)
	}
}

// The other one may be gone again.
func TestClientsDoNotWaitForEverForAnotherActiveNode(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	besideAnother(t, h)
	p := h.phone()
	p.acquire("60", "k")
}

// A holder may hear sooner than the node that the other one, which granted its lock, is
// not active any more.
func TestALockReleasedBeforeItIsHeardOfIsNotTakenUp(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	h.phone().expect(fmt.Sprintf("R %d k", held.Token), "E R not-held k")
	other.reigns(t, h)
	other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	h.phone().acquire("60", "k")
}

// Whoever knows the token of another key's lock must not end that by a release of a key
// that it may release.
func TestAReleaseOfAnotherKeyDoesNotCount(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Key: "mine"}}, nil)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	p := h.phone()
	p.expect(fmt.Sprintf("R %d k", held.Token), "E R denied k")
	p.expect(fmt.Sprintf("R %d mine", held.Token), "E R not-held mine")
	other.reigns(t, h)
	other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	if lock, _, _ := h.node.Lock("k"); lock.Token != held.Token {
		t.Errorf("the lock is %+v, want that of the other node", lock)
	}
}

// A node that was cut off has the locks of before, also those that were released at the other.
func TestALockReleasedAtAnotherActiveNodeIsReleased(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	holder, next := h.phone(), h.phone()
	token := number(t, holder.acquire("60", "k"))
	next.say("A 60 60 k")
	next.expect("P", "P")
	other.reigns(t, h)
	other.says(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}, {token, []byte("unknown")}}}))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	if got := number(t, tokenOf(t, next.answer())); got <= token {
		t.Errorf("the next holder has the token %d, the one before had %d", got, token)
	}
}

// The other node grants a key after its release there, perhaps. That holder stays.
func TestAKeyReleasedAndGrantedAtAnotherActiveNodeIsNotPassedOn(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	token := number(t, h.phone().acquire("60", "k"))
	next := h.phone()
	next.say("A 60 1 k")
	next.expect("P", "P")
	granted := grantedElsewhere(h)
	other.reigns(t, h)
	other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted))
	other.says(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}}}))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	if got := next.answer(); got != "T k" {
		t.Errorf("who waited is answered by %q, want T", got)
	}
}

// While this node cannot decide, both wait, and in their order.
func TestWhatAnotherActiveNodeReleasedComesAfterItsGrants(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	token := number(t, h.phone().acquire("60", "k"))
	granted := grantedElsewhere(h)
	other.reigns(t, h)
	l := h.node.control.links[there]
	h.node.control.mu.Lock()
	l.postponed = [][]byte{oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted)}
	h.node.control.mu.Unlock()
	other.says(t, oplog.AppendControl(nil, releasesMessage{Released: []releasedLock{{token, []byte("k")}}}))
	if lock, _, _ := h.node.Lock("k"); lock.Token != token {
		t.Errorf("the lock is %+v, want that of before until the grants are taken up", lock)
	}
	h.node.control.mu.Lock()
	h.node.takePostponed()
	h.node.control.mu.Unlock()
	if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
		t.Errorf("the lock is %+v, want that of the other node", lock)
	}
}

// What was released here while another node was cut off, that one takes for held, and says so.
func TestALockReleasedWhileAnotherNodeWasCutOffIsNotTakenUpFromIt(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	p := h.phone()
	token := number(t, p.acquire("60", "k"))
	other.follows(t, h.node)
	other.events.Down(other, nil)
	p.expect(fmt.Sprintf("R %d k", token), fmt.Sprintf("R %d k", token))
	other.events.Up(other)
	other.reigns(t, h)
	held := lockcore.Held{Key: []byte("k"), Token: token, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
	other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
	h.phone().acquire("60", "k")
}

// A node that steps down tells what it has released, in messages that are not too long.
func TestANodeThatStepsDownTellsItsReleases(t *testing.T) {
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
		t.Errorf("%d releases are not told", len(want))
	}
}

// A client repeats tens of thousands of releases at a node that has become active. Those that
// it knew of must not displace the few that another node does not know of.
func TestRepeatedReleasesDisplaceNone(t *testing.T) {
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
		t.Error("the release of a lock that another node granted last is forgotten")
	}
}

// Otherwise a stop right after two active nodes have met loses what this one granted.
func TestANodeThatStepsDownDoesNotStopBeforeTheOtherHasItsGrants(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	other.events.Down(other, nil)
	env := h.env()
	env.Cluster = clusterOf(there, here)
	h.node.Reconfigure(env)
	other.leads(t, h)
	h.node.BeginShutdown()
	if !h.node.Leaving() {
		t.Error("it stops at once")
	}
	other.says(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: reignThere, Resume: true}))
	if h.node.Leaving() {
		t.Error("it does not stop though the other node has its grants")
	}
}

// The operator takes the other node off the list as soon as the two are together again.
func TestWhatAPeerGrantedIsTakenUpThoughItIsNotInTheListAnyMore(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	granted := grantedElsewhere(h)
	other.reigns(t, h)
	h.node.control.mu.Lock()
	h.node.control.links[there].postponed = [][]byte{oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted)}
	h.node.control.mu.Unlock()
	env := h.env()
	env.Cluster = clusterOf(here, "another:7301")
	h.node.Reconfigure(env)
	h.node.tick()
	if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
		t.Errorf("the lock is %+v, want that of the other node", lock)
	}
}

func TestEveryReunionDelaysClientsUntilItEndsAndNoLonger(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *host, *puppet){
		"the grants arrive": func(t *testing.T, h *host, p *puppet) { p.sendsGrants(t, h) },
		"the link breaks":   func(_ *testing.T, _ *host, p *puppet) { p.disconnects() },
		"it times out":      func(*testing.T, *host, *puppet) { time.Sleep(longestReunion) },
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			other, c := withStandbys(t, h, there)[0], h.dial()
			for range 3 {
				other.reigns(t, h)
				c.tell("Q k").expect(t)
				end(t, h, other)
				c.expect(t, "Q 0 ")
				other.disconnects()
				other.connects(t, h)
				time.Sleep(2 * longestReunion)
			}
		})
	}
}

func TestAStopDuringAReunionLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		withStandbys(t, h, there)[0].reigns(t, h)
		h.dial().tell("A 30 0 k", "Q k").expect(t)
		h.kill()
		h.checkIdle()
	})
}

func TestAReleasedLockOfAnotherNodeInTheSameGenerationIsNotTakenUp(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other, c := withStandbys(t, h, there)[0], h.dial()
		theirs := grantedElsewhere(h)
		theirs.Token = lockcore.Token(h.node.Status().Generation, 1, 1)
		c.tell(fmt.Sprintf("R %d k", theirs.Token)).expect(t, "E R not-held k")
		other.reigns(t, h)
		other.sendsGrants(t, h, theirs)
		c.acquire(t, "60", "k")
	})
}
