package peer

import (
	"errors"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
)

// twoLinkedNodes returns the linked nodes a and b.
func twoLinkedNodes(t *testing.T) (w *network, a, b *node) {
	t.Helper()
	w, nodes := clusterOf(t, "a", "b")
	startInOrder(t, nodes...)
	return w, nodes[0], nodes[1]
}

// claim dials a as a process with the address b, and reports whether it got the link. It returns when a has
// drawn its conclusion from a refusal.
func claim(t *testing.T, w *network, a *node, incarnation string) (linked bool) {
	t.Helper()
	refusals := func() (n int) {
		for _, err := range a.accepts() {
			if errors.Is(err, errAddressTaken) {
				n++
			}
		}
		return n
	}
	before := refusals()

	conn := w.connect(t, "a")
	helloLine := hello{1, 1, "b", "a", incarnation, newRandom()}.String()
	conn.send(helloLine)
	answerLine := conn.readLine()
	conn.send(proof([]byte(secret), "dial", helloLine, answerLine))
	if conn.readLine() == proof([]byte(secret), "accept", helloLine, answerLine) {
		return true
	}
	poll.Until(t, "a has refused the claim", func() bool { return refusals() > before })
	return false
}

func wantRefused(t *testing.T, w *network, a *node, incarnation string) {
	t.Helper()
	if claim(t, w, a, incarnation) {
		t.Fatal("the second process with the address b has got the link")
	}
}

func wantLinked(t *testing.T, w *network, a *node, incarnation string) {
	t.Helper()
	if !claim(t, w, a, incarnation) {
		t.Fatal("the only process with the address b is refused")
	}
}

func stop(t *testing.T, w *network, b, watcher *node) {
	t.Helper()
	b.kill(w)
	poll.Until(t, "the link is down", func() bool { return watcher.link("b") == nil })
}

// successor returns a configured node to which the address b leads from now on. It cannot dial.
func successor(t *testing.T, w *network, incarnation string) *node {
	t.Helper()
	next := w.newNode(t, "b", "a")
	next.links.incarnation = incarnation
	next.failDials.Store(true)
	next.start()
	return next
}

func TestClonesStayOutWhileTheRealNodeRestarts(t *testing.T) {
	t.Parallel()
	w, a, b := twoLinkedNodes(t)
	link, clones := a.link("b"), []string{newRandom(), newRandom()}
	for _, clone := range clones {
		wantRefused(t, w, a, clone)
	}
	roundTrip(t, a, b)
	if a.link("b") != link || b.logs.Len() > 0 {
		t.Fatalf("the check has disturbed the real node, which logs %v", b.logs.All())
	}

	for range 2 {
		stop(t, w, b, a)
		for _, clone := range clones {
			wantRefused(t, w, a, clone)
		}
		b = w.newNode(t, "b", "a")
		b.start()
		awaitLink(t, a, b)
	}
}

// The old link still looks alive when the node dials again. Afterwards only the node can dial.
func TestNodeThatRestartsAtOnceIsNoClone(t *testing.T) {
	t.Parallel()
	w, a, b := twoLinkedNodes(t)
	restarted := newRandom()
	successor(t, w, restarted)
	wantRefused(t, w, a, restarted)

	a.failDials.Store(true)
	stop(t, w, b, a)
	wantLinked(t, w, a, restarted)
}

func TestNodeThatCannotBeDialledIsNoClone(t *testing.T) {
	t.Parallel()
	w, a, b := twoLinkedNodes(t)
	a.failDials.Store(true)
	restarted := newRandom()
	wantRefused(t, w, a, restarted)

	stop(t, w, b, a)
	wantLinked(t, w, a, restarted)
}

// The new machine starts while the address still leads to the old one.
func TestCloneBecomesTheNodeWhenTheAddressMovesToIt(t *testing.T) {
	t.Parallel()
	w, a, b := twoLinkedNodes(t)
	moved := newRandom()
	wantRefused(t, w, a, moved)
	stop(t, w, b, a)

	next := successor(t, w, moved)
	a.links.Redial("b")
	awaitLink(t, a, next)

	a.failDials.Store(true)
	stop(t, w, next, a)
	wantLinked(t, w, a, moved)
}

func TestCloneThatKeepsRestartingTakesBoundedMemory(t *testing.T) {
	t.Parallel()
	w, a, _ := twoLinkedNodes(t)
	first, last := newRandom(), ""
	wantRefused(t, w, a, first)
	for range maxClones {
		last = newRandom()
		wantRefused(t, w, a, last)
	}
	if a.links.isClone("b", first) || !a.links.isClone("b", last) {
		t.Error("want only the latest clones to be remembered")
	}
}
