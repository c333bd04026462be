package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// startRedialling starts nodes that redial quickly, because a first dial may arrive before the
// other node is configured.
func startRedialling(nodes []*node) {
	for _, n := range nodes {
		n.cfg.Redial = time.Millisecond
	}
	startAtOnce(nodes)
}

func awaitRejection(t *testing.T, n *node) {
	t.Helper()
	poll.Until(t, n.name+" is rejected", func() bool {
		return slices.ContainsFunc(n.failed(), func(f failure) bool { return f.reason == Rejected })
	})
}

func TestWrongSecretIsRejected(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	b.cfg.Secrets = []string{"another one"}
	startRedialling(nodes)
	for _, n := range nodes {
		awaitRejection(t, n)
		poll.Until(t, "both sides have logged it", func() bool {
			return n.logged(rejectedHere(codeSecret)) == 1 && n.logged(rejectedByPeer(codeSecret)) == 1
		})
	}
	if a.linked("b")+b.linked("a") != 0 {
		t.Error("a link came up, want none")
	}
}

func TestSecretRotationKeepsNodesLinked(t *testing.T) {
	t.Parallel()
	for name, lists := range map[string][2][]string{
		"one knows the new one":        {{"old"}, {"old", "new"}},
		"both know it":                 {{"old", "new"}, {"old", "new"}},
		"one uses it":                  {{"new", "old"}, {"old", "new"}},
		"one has forgotten the old":    {{"new"}, {"new", "old"}},
		"only one dial can be made":    {{"new", "old"}, {"old"}},
		"an empty one is ignored":      {{"", "new"}, {"new"}},
		"many, and the last one fits":  {{"new"}, {"1", "2", "3", "4", "new"}},
		"many, and the first one fits": {{"new"}, {"new", "1", "2", "3", "4"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, nodes := clusterOf(t, "a", "b")
			nodes[0].cfg.Secrets, nodes[1].cfg.Secrets = lists[0], lists[1]
			startRedialling(nodes)
			awaitLink(t, nodes[0], nodes[1])
		})
	}
}

func TestNewSecretsApplyToNextHandshake(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	a.cfg.Secrets = []string{"new"}
	a.start()
	roundTrip(t, a, b)
	stranger := w.connect(t, "a")
	helloLine, answerLine := stranger.greet("b", "a")
	stranger.send(proof([]byte(secret), "dial", helloLine, answerLine))
	stranger.expect("PEER refused secret")
	roundTrip(t, a, b)
}

func TestNoLinkWithoutSecret(t *testing.T) {
	t.Parallel()
	for _, none := range [][]string{nil, {""}} {
		w, nodes := clusterOf(t, "a", "b")
		nodes[0].cfg.Secrets, nodes[1].cfg.Secrets = none, none
		startRedialling(nodes)
		for _, n := range nodes {
			awaitRejection(t, n)
		}
		stranger := w.connect(t, "a")
		helloLine, answerLine := stranger.greet("b", "a")
		stranger.send(proof(nil, "dial", helloLine, answerLine))
		stranger.expect("PEER refused secret")
	}
}

// refusals lists hellos to node a, whose only peer is b, with the expected refusal and log line.
var refusals = map[string]struct {
	hello hello
	code  string
	logs  problem
}{
	"not among the peers": {hello{1, 1, "x", "a", newRandom(), newRandom()}, codeUnknownNode, rejectedHere(codeUnknownNode)},
	"not me":              {hello{1, 1, "b", "c", newRandom(), newRandom()}, codeNotMe, rejectedHere(codeNotMe)},
	"same address":        {hello{1, 1, "a", "a", newRandom(), newRandom()}, codeSameAddress, rejectedHere(codeSameAddress)},
	"same, other target":  {hello{1, 1, "a", "c", newRandom(), newRandom()}, codeSameAddress, rejectedHere(codeSameAddress)},
	"a newer version":     {hello{2, 3, "b", "a", newRandom(), newRandom()}, codeVersion, rejectedHere(codeVersion)},
}

func TestRefusalNamesItsReason(t *testing.T) {
	t.Parallel()
	for name, c := range refusals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork()
			n := w.newNode(t, "a", "b")
			n.start()
			for range 3 {
				stranger := w.connect(t, "a")
				stranger.send(c.hello.String())
				stranger.expect("PEER refused " + c.code)
				stranger.expectClosed()
			}
			poll.Until(t, "three calls of Accept have returned", func() bool { return len(n.accepts()) == 3 })
			if n.logs.Len() != 1 || n.logged(c.logs) != 1 {
				t.Errorf("logged %v, want %q once", n.logs.All(), c.logs)
			}
			for _, err := range n.accepts() {
				if !errors.Is(err, refusal(c.code)) {
					t.Errorf("Accept returned %v, want the refusal %s", err, c.code)
				}
			}
		})
	}
}

func TestUnknownVersionMayHaveAnyFormat(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	w.newNode(t, "a", "b").start()
	stranger := w.connect(t, "a")
	stranger.send("PEER 2-4 b a with=more things=here")
	stranger.expect("PEER refused version")
}

func TestNewerNodeLinksWithCommonVersion(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	n.start()
	newer := w.connect(t, "a")
	helloLine := hello{1, 9, "b", "a", newRandom(), newRandom()}.String() + " with=more things=here"
	newer.send(helloLine)
	answerLine := newer.readLine()
	if !strings.HasPrefix(answerLine, "PEER 1 ") {
		t.Fatalf("got the answer %q, want version 1", answerLine)
	}
	newer.send(proof([]byte(secret), "dial", helloLine, answerLine))
	newer.expect(proof([]byte(secret), "accept", helloLine, answerLine))
	poll.Until(t, "it is linked", func() bool { return n.linked("b") == 1 })
}

func TestAnswerMayHaveExtraFields(t *testing.T) {
	t.Parallel()
	want := answer{1, newRandom(), newRandom()}
	if got, err := parseAnswer(want.String() + " with=more"); err != nil || got != want {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestDiallingOwnAliasIsLogged(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "alias")
	w.mu.Lock()
	w.at["alias"] = w.at["a"]
	w.mu.Unlock()
	n.start()
	if got := n.awaitFailure(t); got.reason != Rejected {
		t.Errorf("got %v (%v), want rejected", got.reason, got.err)
	}
	poll.Until(t, "it is logged", func() bool { return n.logged(peerIsSelf) == 1 })
}

func TestSharedAddressIsLogged(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	first := w.newNode(t, "a", "b")
	w.mu.Lock()
	w.at["b"] = w.at["a"] // the first node is reached at both
	w.mu.Unlock()
	first.cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() }
	first.start()
	second := w.newNode(t, "a", "b")
	second.start()
	if got := second.awaitFailure(t); got.reason != Rejected {
		t.Errorf("got %v (%v), want rejected", got.reason, got.err)
	}
	poll.Until(t, "the first has logged it", func() bool { return first.logged(rejectedHere(codeSameAddress)) == 1 })
}

// The first node may be active, so it must not lose its links to a misconfigured node.
func TestSecondNodeWithLinkedAddressIsRejected(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	link := a.link("b")
	for range 3 {
		second := w.connect(t, "a")
		helloLine, answerLine := second.greet("b", "a")
		second.send(proof([]byte(secret), "dial", helloLine, answerLine))
		second.expect("PEER refused address-taken")
		second.expectClosed()
	}
	poll.Until(t, "it is logged", func() bool { return a.logged(rejectedHere(codeTaken)) == 1 })
	roundTrip(t, a, b)
	if a.link("b") != link || a.logs.Len() != 1 {
		t.Errorf("the first node has lost its link, or more is logged: %v", a.logs.All())
	}
}

// A starting node must not consider a peer dead only because that peer does not list it yet.
func TestNodeWithoutPeersRejectsDials(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	ln := w.listen(t, "b")
	n := w.newNode(t, "a", "b")
	n.start()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	first := make([]byte, 4)
	if _, err := io.ReadFull(conn, first); err != nil {
		t.Fatal(err)
	}
	if err := Refuse(conn, first); err == nil || !strings.Contains(err.Error(), "a lists this node as a peer") {
		t.Errorf("Refuse returned %v, want an error that names node a", err)
	}
	if got := n.awaitFailure(t); got.reason != Unlisted {
		t.Errorf("got %v (%v), want unlisted", got.reason, got.err)
	}
	if n.logged(rejectedByPeer(codeUnknownNode)) != 1 {
		t.Errorf("logged %v, want the rejection once", n.logs.All())
	}
}

func TestReplayedHandshakeIsRejected(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	n.start()
	honest := w.connect(t, "a")
	helloLine, answerLine := honest.greet("b", "a")
	proved := proof([]byte(secret), "dial", helloLine, answerLine)
	honest.send(proved)
	honest.expect(proof([]byte(secret), "accept", helloLine, answerLine))
	poll.Until(t, "the honest one is linked", func() bool { return n.link("b") != nil })
	link := n.link("b")

	replay := w.connect(t, "a")
	replay.send(helloLine + "\n" + proved)
	replay.readLine()
	replay.expect("PEER refused secret")
	reflected := w.connect(t, "a") // sends an acceptor's proof
	helloLine, answerLine = reflected.greet("b", "a")
	reflected.send(proof([]byte(secret), "accept", helloLine, answerLine))
	reflected.expect("PEER refused secret")
	if n.link("b") != link || link.ended() {
		t.Error("the honest peer lost its link")
	}
}

func TestFramesRightAfterProofAreDelivered(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	frames := make(chan string, 16)
	n.onFrame = func(_ *Link, frame []byte) error { frames <- string(frame); return nil }
	n.start()
	early := w.connect(t, "a")
	helloLine, answerLine := early.greet("b", "a")
	long := strings.Repeat("long", maxLine)
	rest := AppendFrame(AppendFrame(nil, []byte("first")), []byte(long))
	if _, err := early.Write(append([]byte(proof([]byte(secret), "dial", helloLine, answerLine)+"\n"), rest...)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"first", long} {
		select {
		case got := <-frames:
			if got != want {
				t.Errorf("got a frame of %d bytes, want %d", len(got), len(want))
			}
		case <-time.After(patience):
			t.Fatal("a frame was lost")
		}
	}
}

func TestStalledHandshakeTimesOut(t *testing.T) {
	t.Parallel()
	for name, sent := range map[string]string{
		"at once":          "PEER",
		"in the line":      "PEER 1-1 b a ",
		"before the proof": hello{1, 1, "b", "a", newRandom(), newRandom()}.String() + "\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork()
			n := w.newNode(t, "a", "b")
			n.cfg.Timeout = 20 * time.Millisecond
			n.start()
			stranger := w.connect(t, "a")
			if _, err := io.WriteString(stranger, sent); err != nil {
				t.Fatal(err)
			}
			stranger.expectClosed()
			poll.Until(t, "it is logged", func() bool { return n.logged(handshakeTimeout) == 1 })
			if n.linked("b") != 0 {
				t.Error("a link came up, want none")
			}
		})
	}
}

func TestOverlongLineIsNotRead(t *testing.T) {
	t.Parallel()
	ls := New(newRecorder())
	defer ls.Close()
	ls.Configure(Config{Self: "a", Secrets: []string{secret}})
	conn := &scripted{in: bytes.NewReader(bytes.Repeat([]byte("x"), 1<<20))}
	if err := ls.Accept(conn, []byte("PEER")); !errors.Is(err, errLineTooLong) {
		t.Errorf("Accept returned %v, want errLineTooLong", err)
	}
	if read := 1<<20 - conn.in.Len(); read > 2*maxLine {
		t.Errorf("read %d bytes, want at most two lines", read)
	}
}

// A real peer still gets in when stalled strangers fill the limit.
func TestHandshakesAreBounded(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	n.start()
	var stalled []*fakePeer
	for range maxHandshakes {
		stranger := w.connect(t, "a")
		if _, err := io.WriteString(stranger, "PEER"); err != nil {
			t.Fatal(err)
		}
		stalled = append(stalled, stranger)
		poll.Until(t, "it is in its handshake", func() bool { return n.links.handshakes.count() == len(stalled) })
	}
	w.connect(t, "a").handshake("b", "a")
	stalled[0].expect("PEER refused busy")
	poll.Until(t, "busy is logged once", func() bool { return n.logged(rejectedHere(codeBusy)) == 1 })
	for _, stranger := range stalled {
		_ = stranger.Close()
	}
	poll.Until(t, "they have ended", func() bool { return n.links.handshakes.count() == 0 })
}
