package peer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/ports"
)

// answering is a Dial to something that reads, says a line, and so on, and then
// closes.
func answering(lines ...string) func(context.Context, string) (net.Conn, error) {
	return func(context.Context, string) (net.Conn, error) {
		here, there := net.Pipe()
		go func() {
			defer there.Close()
			buf := make([]byte, maxLine)
			for _, line := range lines {
				if _, err := there.Read(buf); err != nil {
					return
				}
				if _, err := io.WriteString(there, line+"\n"); err != nil {
					return
				}
			}
			_, _ = there.Read(buf)
		}()
		return here, nil
	}
}

func TestAFailedDialSaysWhatItMeans(t *testing.T) {
	t.Parallel()
	challenge := answer{1, newRandom(), newRandom()}.String()
	failing := func(err error) func(context.Context, string) (net.Conn, error) {
		return func(context.Context, string) (net.Conn, error) { return nil, err }
	}
	cases := map[string]struct {
		dial func(context.Context, string) (net.Conn, error)
		addr string
		want Failure
		logs string
	}{
		"nobody listens":           {nil, ports.Free(t), Refused, ""},
		"refused, wrapped":         {failing(fmt.Errorf("dial: %w", &net.OpError{Err: syscall.ECONNREFUSED})), "b", Refused, ""},
		"no such name":             {nil, "nobody.invalid:1", Silent, ""},
		"reset":                    {failing(syscall.ECONNRESET), "b", Silent, ""},
		"no route":                 {failing(syscall.EHOSTUNREACH), "b", Silent, ""},
		"TLS":                      {failing(errors.New("tls: bad certificate")), "b", Silent, ""},
		"it is stopping":           {answering("E malformed the lock node has been shut down; try again later"), "b", Silent, ""},
		"an end":                   {answering(), "b", Silent, ""},
		"an end after the answer":  {answering(challenge), "b", Silent, ""},
		"another protocol":         {answering("HTTP/1.1 400 Bad Request"), "b", Silent, "what answers at the address of a peer does not speak the peer protocol"},
		"another, and at length":   {answering(strings.Repeat("x", 4*maxLine)), "b", Silent, "what answers at the address of a peer does not speak the peer protocol"},
		"version":                  {answering("PEER refused version"), "b", Rejected, dialSentences[codeVersion]},
		"a version not offered":    {answering("PEER 2 " + newRandom() + " " + newRandom()), "b", Rejected, dialSentences[codeVersion]},
		"unknown node":             {answering("PEER refused unknown-node"), "b", Unlisted, dialSentences[codeUnknownNode]},
		"not me":                   {answering("PEER refused not-me"), "b", Rejected, dialSentences[codeNotMe]},
		"same address":             {answering("PEER refused same-address"), "b", Rejected, dialSentences[codeSameAddress]},
		"address taken":            {answering(challenge, "PEER refused address-taken"), "b", Rejected, dialSentences[codeTaken]},
		"busy":                     {answering("PEER refused busy"), "b", Rejected, dialSentences[codeBusy]},
		"a code of the future":     {answering("PEER refused full-moon"), "b", Rejected, "peer refuses this node: full-moon"},
		"a code with a bell":       {answering("PEER refused \a"), "b", Rejected, "peer breaks the rules of the handshake"},
		"secret":                   {answering(challenge, "PEER refused secret"), "b", Rejected, dialSentences[codeSecret]},
		"an impostor":              {answering(challenge, "PROOF 00"), "b", Rejected, sentenceImpostor},
		"an impostor with nothing": {answering(challenge, ""), "b", Rejected, sentenceImpostor},
		"no common language":       {answering("PEER what"), "b", Rejected, "peer breaks the rules of the handshake"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork().newNode(t, "a", c.addr)
			n.cfg.Dial = c.dial
			n.start()
			if got := n.awaitFailure(t); got.why != c.want || got.addr != c.addr || got.err == nil {
				t.Errorf("%s: %v (%v), want %v", got.addr, got.why, got.err, c.want)
			}
			if c.logs == "" && n.logs.Len() > 0 || c.logs != "" && n.logged(c.logs) != 1 {
				t.Errorf("logged %v, want %q", n.logs.All(), c.logs)
			}
		})
	}
}

func TestWhyAPeerCannotBeReachedIsLoggedOnceForEachReason(t *testing.T) {
	t.Parallel()
	var port atomic.Int64
	reasons := []error{syscall.ECONNREFUSED, errors.New("x509: certificate signed by unknown authority"), context.DeadlineExceeded}
	var now atomic.Int64
	n := newNetwork().newNode(t, "a", "b")
	n.cfg.Redial, n.cfg.Timeout = time.Millisecond, time.Millisecond
	n.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		return nil, fmt.Errorf("from port %d: %w", port.Add(1), reasons[now.Load()])
	}
	n.start()
	for i, want := range []string{"connection refused", "x509: certificate signed by unknown authority", "no answer in time"} {
		now.Store(int64(i))
		eventually(t, want+" is logged", func() bool { return n.logged("a peer cannot be reached: "+want) == 1 })
		dials := port.Load()
		eventually(t, "it was dialled again", func() bool { return port.Load() > dials+3 })
		if n.logs.Len() != i+1 {
			t.Fatalf("logged %v", n.logs.All())
		}
	}
}

func TestADialThatIsNotAnsweredEndsAtTheTimeout(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	w.listen(t, "b") // accepts nothing: the kernel does
	n := w.newNode(t, "a", "b", "c")
	n.cfg.Timeout = 20 * time.Millisecond
	n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == "b" {
			return w.dial(ctx, addr)
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	n.start()
	eventually(t, "both dials have ended", func() bool { return len(n.failed()) == 2 })
	for _, f := range n.failed() {
		if f.why != Silent {
			t.Errorf("%s is %v (%v), want silent", f.addr, f.why, f.err)
		}
	}
}

func TestAPeerThatKeepsFailingIsDialledAgainAndAgainAndLinkedWhenItComes(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a := w.newNode(t, "a", "b")
	a.cfg.Redial = time.Millisecond
	a.start()
	eventually(t, "five dials were refused", func() bool { return len(a.failed()) >= 5 })
	b := w.newNode(t, "b", "a") // only listens
	b.cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	b.start()
	awaitLink(t, a, b)
}

// The listener of a process that was killed goes on taking connections until the
// kernel has come to it.
func TestAPeerThatDiesIsDialledUntilItRefuses(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	dying := w.listen(t, "b")
	_ = dying.(*net.TCPListener).SetDeadline(time.Now().Add(patience))
	b.mute.Store(true)
	a.link("b").Close(errors.New("its process is killed"))
	for range 3 {
		conn, err := dying.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
	b.kill(w)
	w.mu.Lock()
	delete(w.at, "b")
	w.mu.Unlock()
	eventually(t, "it is refused", func() bool {
		return slices.ContainsFunc(a.failed(), func(f failure) bool { return f.why == Refused })
	})
}

func TestALinkedPeerIsNotDialled(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	var dials atomic.Int32
	for _, n := range nodes {
		n.cfg.Redial = time.Millisecond
		n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			return w.dial(ctx, addr)
		}
	}
	startAtOnce(nodes)
	awaitLink(t, nodes[0], nodes[1])
	for range 20 { // many times the pause
		roundTrip(t, nodes[0], nodes[1])
		time.Sleep(time.Millisecond)
	}
	if got, links := dials.Load(), nodes[0].linked("b")+nodes[1].linked("a"); int(got) > links {
		t.Errorf("%d dials for %d ends of links", got, links)
	}
}

func TestNodesThatPartAtOnceDoNotLinkAsFastAsTheyCan(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	for _, n := range nodes {
		n.onUp = func(l *Link) { l.Close(errors.New("no")) }
	}
	startAtOnce(nodes)
	resting := func(n *node) bool {
		n.links.mu.Lock()
		defer n.links.mu.Unlock()
		for _, s := range n.links.slots {
			if s.link != nil || s.hasty < maxHasty {
				return false
			}
		}
		return true
	}
	eventually(t, "both rest", func() bool { return resting(nodes[0]) && resting(nodes[1]) })
	for _, n := range nodes {
		if ups := n.linked("a") + n.linked("b"); ups > 4*maxHasty {
			t.Errorf("%s had %d links", n.name, ups)
		}
	}
}

func TestWhatIsNoticedOnlyByTheDialler(t *testing.T) {
	t.Parallel()
	mine := newRandom()
	for name, c := range map[string]struct {
		addr, answer, want string
	}{
		"it has dialled itself":    {"b", answer{1, mine, newRandom()}.String() + "\n", sentenceOneself},
		"the addresses are long":   {strings.Repeat("b", maxLine), "", "the addresses of this node and of its peer are too long for a handshake"},
		"a proof without an end":   {"b", answer{1, newRandom(), newRandom()}.String() + "\n" + strings.Repeat("p", 2*maxLine), "peer breaks the rules of the handshake"},
		"a nonce that is too weak": {"b", "PEER 1 " + newRandom() + " 00\n", "peer breaks the rules of the handshake"},
		"a version beyond numbers": {"b", "PEER 70000 " + newRandom() + " " + newRandom() + "\n", "peer breaks the rules of the handshake"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := &scripted{in: bytes.NewReader([]byte(c.answer))}
			set := newSettings(Config{Self: "a", Peers: []string{"b"}, Secrets: []string{secret}})
			hs := handshake{conn: conn, in: bufio.NewReaderSize(conn, maxLine), set: set, mine: mine}
			_, err := hs.dial(c.addr, func() error { return nil })
			var rejected *rejection
			if !errors.As(err, &rejected) || rejected.Error() != c.want {
				t.Errorf("dial returned %v, want %q", err, c.want)
			}
		})
	}
}

func TestAFailureHasAName(t *testing.T) {
	t.Parallel()
	for f, want := range map[Failure]string{Silent: "silent", Refused: "refused", Rejected: "rejected", Unlisted: "unlisted", 0: "unknown"} {
		if f.String() != want {
			t.Errorf("%d is %q, want %q", f, f, want)
		}
	}
}

// The usual pause between dials is an hour in these tests.
func TestAPeerIsDialledQuicklyAfterEveryBrokenLink(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	b.mute.Store(true)
	for range maxHasty {
		before := len(a.failed())
		a.mute.Store(true)
		a.link("b").Close(errors.New("reset"))
		eventually(t, "two dials have failed", func() bool { return len(a.failed()) >= before+2 })
		eventually(t, "b has lost the link", func() bool { return b.link("a") == nil })
		a.mute.Store(false)
		awaitLink(t, a, b)
	}
}
