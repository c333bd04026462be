package peer

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// crossing is a node m and a fake peer that dial each other at the same time.
type crossing struct {
	m           *node
	peer        string
	incarnation string        // the peer's incarnation
	connect     chan struct{} // closed to let m's dial connect
	accepted    *fakePeer     // the peer's end of m's dial
	dialled     *fakePeer     // the peer's end of its own dial
	wantProof   string        // the proof that m should send on dialled
}

func cross(t *testing.T, peer string) *crossing {
	t.Helper()
	w := newNetwork()
	c := &crossing{m: w.newNode(t, "m", peer), peer: peer, incarnation: newRandom(), connect: make(chan struct{})}
	here, there := net.Pipe()
	t.Cleanup(func() { _ = there.Close() })
	c.accepted = &fakePeer{there, t}
	c.m.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		<-c.connect
		return here, nil
	}
	c.m.start()
	c.dialled = w.connect(t, "m")
	return c
}

// dial runs the peer's own handshake up to its proof.
func (c *crossing) dial() {
	helloLine := hello{1, 1, c.peer, "m", c.incarnation, newRandom()}.String()
	c.dialled.send(helloLine)
	answerLine := c.dialled.readLine()
	c.dialled.send(proof([]byte(secret), "dial", helloLine, answerLine))
	c.wantProof = proof([]byte(secret), "accept", helloLine, answerLine)
}

// answer completes the handshake that m began.
func (c *crossing) answer(helloLine string) {
	answerLine := answer{1, c.incarnation, newRandom()}.String()
	c.accepted.send(answerLine)
	if got := c.accepted.readLine(); got != proof([]byte(secret), "dial", helloLine, answerLine) {
		c.accepted.t.Fatalf("m sent the wrong proof %q", got)
	}
	c.accepted.send(proof([]byte(secret), "accept", helloLine, answerLine))
}

// expectLink checks which link stays, and how many came up.
func (c *crossing) expectLink(t *testing.T, outbound bool, ups int) {
	t.Helper()
	poll.Until(t, "the right link is up", func() bool {
		l := c.m.link(c.peer)
		return l != nil && l.outbound == outbound
	})
	if got := c.m.linked(c.peer); got != ups {
		t.Errorf("%d links came up, want %d", got, ups)
	}
	if len(c.m.failed())+c.m.logs.Len() > 0 {
		t.Errorf("got the failures %v and the log %v, want neither", c.m.failed(), c.m.logs.All())
	}
}

func TestSmallerAddressKeepsItsLink(t *testing.T) {
	t.Parallel()
	c := cross(t, "a")
	close(c.connect)
	helloLine := c.accepted.readLine()
	c.dial()
	c.dialled.expect(c.wantProof)
	poll.Until(t, "a's link is up", func() bool { return c.m.link("a") != nil })
	c.answer(helloLine)
	c.accepted.expectClosed()
	c.expectLink(t, false, 1)
}

func TestDialThatConnectsLateLeavesTheLinkUp(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	c.dial()
	c.dialled.expect(c.wantProof)
	poll.Until(t, "z's link is up", func() bool { return c.m.link("z") != nil })
	close(c.connect)
	c.accepted.expectClosed()
	c.expectLink(t, false, 1)
}

func TestSmallerAddressReplacesEarlierLink(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	c.m.cfg.Redial = 100 * time.Millisecond
	c.m.start()
	close(c.connect)
	helloLine := c.accepted.readLine()
	c.dial()
	c.dialled.expect(c.wantProof)
	poll.Until(t, "z's link is up", func() bool { return c.m.link("z") != nil })
	c.answer(helloLine)
	c.dialled.expectClosed()
	c.expectLink(t, true, 2)
	if !c.m.endedBy("z", errReplaced) {
		t.Errorf("the link ended with %v, want errReplaced", c.m.ends("z"))
	}
}

func TestLosingLinkAwaitsOwnDial(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	close(c.connect)
	helloLine := c.accepted.readLine()
	c.dial()
	c.answer(helloLine)
	c.dialled.expect("PEER refused duplicate")
	c.expectLink(t, true, 1)
}

func TestWaitForOwnDialIsBounded(t *testing.T) {
	t.Parallel()
	c := cross(t, "z")
	c.m.cfg.Redial = time.Millisecond
	c.m.start()
	close(c.connect)
	c.accepted.readLine() // and no answer
	c.dial()
	c.dialled.expect(c.wantProof)
	c.expectLink(t, false, 1)
}

func TestSilentLinkIsReplaced(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	// m has the smaller address and dials first, so its link would normally stay.
	ln := w.listen(t, "z")
	n := w.newNode(t, "m", "z")
	n.cfg.Redial = time.Millisecond
	n.start()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	there := &fakePeer{conn, t}
	helloLine := there.readLine()
	incarnation := newRandom()
	answered := answer{1, incarnation, newRandom()}.String()
	there.send(answered)
	there.readLine()
	there.send(proof([]byte(secret), "accept", helloLine, answered))
	poll.Until(t, "the link is up", func() bool { return n.link("z") != nil })
	old := n.link("z")
	poll.Until(t, "the link is silent", func() bool { return old.silence() > 2*time.Millisecond })

	own := w.connect(t, n.name)
	mine := hello{1, 1, "z", "m", incarnation, newRandom()}.String()
	own.send(mine)
	answerLine := own.readLine()
	own.send(proof([]byte(secret), "dial", mine, answerLine))
	own.expect(proof([]byte(secret), "accept", mine, answerLine))
	poll.Until(t, "the new link replaces it", func() bool { l := n.link("z"); return l != nil && l != old })
}
