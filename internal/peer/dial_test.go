package peer

import (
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

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// answering returns a Dial to a fake server that answers each read with the next line, then closes.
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

func TestDialFailuresAreClassified(t *testing.T) {
	t.Parallel()
	challenge := answer{1, newRandom(), newRandom()}.String()
	failing := func(err error) func(context.Context, string) (net.Conn, error) {
		return func(context.Context, string) (net.Conn, error) { return nil, err }
	}
	cases := map[string]struct {
		dial func(context.Context, string) (net.Conn, error)
		addr string
		want Failure
		logs problem
	}{
		"no listener":           {nil, ports.Free(t), Refused, problem{}},
		"refused, wrapped":      {failing(fmt.Errorf("dial: %w", &net.OpError{Err: syscall.ECONNREFUSED})), "b", Refused, problem{}},
		"no such name":          {failing(&net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "b", IsNotFound: true}}), "b", Unresolved, problem{}},
		"reset":                 {failing(syscall.ECONNRESET), "b", Silent, problem{}},
		"no route":              {failing(syscall.EHOSTUNREACH), "b", Silent, problem{}},
		"no client certificate": {failing(fmt.Errorf("dial: %w", ErrNoCertificate)), "b", Rejected, unreachable},
		"it is stopping":        {answering("E malformed the lock node has been shut down; try again later"), "b", Silent, problem{}},
		"EOF":                   {answering(), "b", Silent, problem{}},
		"EOF after the answer":  {answering(challenge), "b", Silent, problem{}},
		"another protocol":      {answering("HTTP/1.1 400 Bad Request"), "b", Silent, otherProtocol},
		"overlong first line":   {answering(strings.Repeat("x", 4*maxLine)), "b", Silent, otherProtocol},
		"version":               {answering("PEER refused version"), "b", Rejected, rejectedByPeer(codeVersion)},
		"a version not offered": {answering("PEER 2 " + newRandom() + " " + newRandom()), "b", Rejected, rejectedByPeer(codeVersion)},
		"unknown node":          {answering("PEER refused unknown-node"), "b", Unlisted, rejectedByPeer(codeUnknownNode)},
		"not me":                {answering("PEER refused not-me"), "b", Rejected, rejectedByPeer(codeNotMe)},
		"same address":          {answering("PEER refused same-address"), "b", Rejected, rejectedByPeer(codeSameAddress)},
		"address taken":         {answering(challenge, "PEER refused address-taken"), "b", Rejected, rejectedByPeer(codeTaken)},
		"busy":                  {answering("PEER refused busy"), "b", Rejected, rejectedByPeer(codeBusy)},
		"unknown code":          {answering("PEER refused full-moon"), "b", Rejected, problem{"refused-by-peer", "full-moon", "a peer rejected this node: full-moon"}},
		"unprintable code":      {answering("PEER refused \a"), "b", Rejected, malformedAnswer},
		"secret":                {answering(challenge, "PEER refused secret"), "b", Rejected, rejectedByPeer(codeSecret)},
		"wrong proof":           {answering(challenge, "PROOF 00"), "b", Rejected, badProof},
		"empty proof":           {answering(challenge, ""), "b", Rejected, badProof},
		"malformed answer":      {answering("PEER what"), "b", Rejected, malformedAnswer},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork().newNode(t, "a", c.addr)
			n.cfg.Dial = c.dial
			n.start()
			if got := n.awaitFailure(t); got.reason != c.want || got.addr != c.addr || got.err == nil {
				t.Errorf("%s: %v (%v), want %v", got.addr, got.reason, got.err, c.want)
			}
			if quiet := c.logs == (problem{}); quiet && n.logs.Len() > 0 || !quiet && n.logged(c.logs) != 1 {
				t.Errorf("logged %v, want %q", n.logs.All(), c.logs)
			}
		})
	}
}

func TestOutageIsLoggedOncePerCause(t *testing.T) {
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
	for i, want := range []string{"connection refused", "x509: certificate signed by unknown authority", "timed out"} {
		now.Store(int64(i))
		poll.Until(t, want+" is logged", func() bool { return n.logged(unreachable) == i+1 })
		if got := n.logs.All()[i].ContextMap()["error"]; got != want {
			t.Errorf("logged the error %q, want %q", got, want)
		}
		dials := port.Load()
		poll.Until(t, "it was dialled again", func() bool { return port.Load() > dials+3 })
		if n.logs.Len() != i+1 {
			t.Fatalf("logged %v, want one line per cause", n.logs.All())
		}
	}
}

func TestUnansweredDialTimesOut(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	w.listen(t, "b") // The kernel completes the connection, but nothing answers.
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
	poll.Until(t, "both dials have ended", func() bool { return len(n.failed()) == 2 })
	for _, f := range n.failed() {
		if f.reason != Silent {
			t.Errorf("%s is %v (%v), want silent", f.addr, f.reason, f.err)
		}
	}
}

func TestRedialReplacesAHangingDialAndReportsNoFailure(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a, b := w.newNode(t, "a", "b"), w.newNode(t, "b", "a")
	hang := func(ctx context.Context, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	var dials atomic.Int64
	a.cfg.Redial, a.cfg.Timeout = time.Hour, time.Hour
	a.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if dials.Add(1) == 1 {
			return hang(ctx, addr)
		}
		return w.dial(ctx, addr)
	}
	b.cfg.Dial = hang
	b.start()
	a.start()
	poll.Until(t, "the first dial hangs", func() bool { return dials.Load() == 1 })

	a.links.Redial("b")
	awaitLink(t, a, b)
	if failed := a.failed(); len(failed) > 0 {
		t.Errorf("got the failures %v, want none", failed)
	}
}

func TestRedialsUntilPeerStarts(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	a := w.newNode(t, "a", "b")
	a.cfg.Redial = time.Millisecond
	a.start()
	poll.Until(t, "five dials were refused", func() bool { return len(a.failed()) >= 5 })
	b := w.newNode(t, "b", "a") // only listens
	b.cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	b.start()
	awaitLink(t, a, b)
}

// The listener of a killed process accepts connections until the kernel closes it.
func TestDyingPeerIsDialledUntilRefused(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	dying := w.listen(t, "b")
	_ = dying.(*net.TCPListener).SetDeadline(time.Now().Add(patience))
	b.failDials.Store(true)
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
	_ = dying.Close() // This resets a further dial that waits to be accepted.
	poll.Until(t, "it is refused", func() bool {
		return slices.ContainsFunc(a.failed(), func(f failure) bool { return f.reason == Refused })
	})
}

func TestLinkedPeerIsNotDialled(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	var dials atomic.Int32
	for _, n := range nodes {
		n.cfg.Redial = time.Millisecond
		// The absent peer refuses one dial per pause, which shows how many pauses have passed.
		n.cfg.Peers = append(n.cfg.Peers, "absent")
		n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr != "absent" {
				dials.Add(1)
			}
			return w.dial(ctx, addr)
		}
	}
	startAtOnce(nodes)
	awaitLink(t, nodes[0], nodes[1])
	// extraDials lets 20 pauses pass, and counts the dials that have led to no link.
	extraDials := func() int {
		for _, n := range nodes {
			before := len(n.failed())
			poll.Until(t, n.name+" has paused 20 times", func() bool { return len(n.failed()) > before+20 })
		}
		return int(dials.Load()) - nodes[0].linked("b") - nodes[1].linked("a")
	}
	atStart := extraDials() // The first dials may cross.
	for range 20 {
		roundTrip(t, nodes[0], nodes[1])
	}
	if got := extraDials() - atStart; got > 0 {
		t.Errorf("got %d dials of a linked peer, want none", got)
	}
}

func TestShortLinksThrottleRedials(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	for _, n := range nodes {
		n.onUp = func(l *Link) { l.Close(errors.New("no")) }
	}
	startAtOnce(nodes)
	throttled := func(n *node) bool {
		n.links.mu.Lock()
		defer n.links.mu.Unlock()
		for _, s := range n.links.slots {
			if s.link != nil || s.shortLinks < maxShortLinks {
				return false
			}
		}
		return true
	}
	poll.Until(t, "both nodes pause", func() bool { return throttled(nodes[0]) && throttled(nodes[1]) })
	for _, n := range nodes {
		if ups := n.linked("a") + n.linked("b"); ups > 4*maxShortLinks {
			t.Errorf("%s had %d links, want at most %d", n.name, ups, 4*maxShortLinks)
		}
	}
}

func TestDiallerRejectsBadHandshakes(t *testing.T) {
	t.Parallel()
	mine := newRandom()
	for name, c := range map[string]struct {
		addr, answer string
		want         problem
	}{
		"it has dialled itself":  {"b", answer{1, mine, newRandom()}.String() + "\n", peerIsSelf},
		"the addresses are long": {strings.Repeat("b", maxLine), "", addressesTooLong},
		"overlong proof":         {"b", answer{1, newRandom(), newRandom()}.String() + "\n" + strings.Repeat("p", 2*maxLine), malformedAnswer},
		"short nonce":            {"b", "PEER 1 " + newRandom() + " 00\n", malformedAnswer},
		"version out of range":   {"b", "PEER 70000 " + newRandom() + " " + newRandom() + "\n", malformedAnswer},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := &scripted{in: bytes.NewReader([]byte(c.answer))}
			set := Config{Self: "a", Peers: []string{"b"}, Secrets: []string{secret}}.withDefaults()
			hs := newHandshake(conn, nil, set, mine)
			_, err := hs.dial(c.addr, func() error { return nil })
			if !errors.Is(err, c.want) {
				t.Errorf("dial returned %v, want %q", err, c.want)
			}
		})
	}
}

// The usual pause between dials is an hour in these tests.
func TestBrokenLinkIsRedialledQuickly(t *testing.T) {
	t.Parallel()
	_, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	startInOrder(t, a, b)
	b.failDials.Store(true)
	for range maxShortLinks {
		before := len(a.failed())
		a.failDials.Store(true)
		a.link("b").Close(errors.New("reset"))
		poll.Until(t, "two dials have failed", func() bool { return len(a.failed()) >= before+2 })
		poll.Until(t, "b has lost the link", func() bool { return b.link("a") == nil })
		a.failDials.Store(false)
		awaitLink(t, a, b)
	}
}
