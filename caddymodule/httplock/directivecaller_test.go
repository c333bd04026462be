package httplock

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

func TestCallerThatLeftNeverReachesBackEnd(t *testing.T) {
	for name, directives := range map[string]string{
		"one lock":                  "lock k",
		"after hold_until_answered": "lock a {;shared;hold_until_answered;};lock k {;max_queue 1;}",
	} {
		t.Run(name, func(t *testing.T) {
			inEachProtocol(t, directives, func(t *testing.T, l *lab) {
				_, finish := l.hold("/")
				large := strings.Repeat("x", 2<<20)
				for _, body := range []io.Reader{nil, strings.NewReader("x"), strings.NewReader(large), io.MultiReader(strings.NewReader(large))} {
					c := l.send("POST", "/left", body)
					l.awaitKey("k", 1, 1)
					c.leave()
					l.awaitKey("k", 1, 0)
				}
				finish()
			})
		})
	}
}

func TestSlowSenderKeepsItsPlaceAndItsBody(t *testing.T) {
	inEachProtocol(t, "lock k", func(t *testing.T, l *lab) {
		_, finish := l.hold("/")
		body, sender := io.Pipe()
		slow := l.send("POST", "/slow", body)
		part := strings.Repeat("0123456789", 30_000)
		_, _ = io.WriteString(sender, part)
		l.awaitKey("k", 1, 1)
		// The directive must read this body, or it fills the HTTP/2 connection's flow-control window.
		large := strings.Repeat("abcdefg", 500_000)
		fast := l.post("/fast", large)
		l.awaitKey("k", 1, 2)
		finish()
		l.awaitKey("k", 1, 1)
		_, _ = io.WriteString(sender, part)
		sender.Close()
		for _, want := range [][2]string{{"/slow", part + part}, {"/fast", large}} {
			a := l.next(want[0])
			if a.body != want[1] {
				t.Errorf("%s arrived with a different body, of %d bytes", want[0], len(a.body))
			}
			a.finish()
		}
		slow.want(200)
		fast.want(200)
	})
}

func TestOnlyWaitingBodiesAreLimited(t *testing.T) {
	l := newLab(t, "lock k {;max_body 1000;max_buffered 1500;}")
	// The caller sends a body only after 100 Continue, which also tells the test that it is being read.
	const head = "POST /waiting HTTP/1.1\nHOST\nExpect: 100-continue\n"
	for range 2 { // The second round needs the room of the first.
		free := l.post("/free", strings.Repeat("x", 5000))
		a := l.next("/free")
		l.wantStatus(bufio.NewReader(l.dial(head+"Content-Length: 1001\n\n")), 429)
		l.send("POST", "/", io.MultiReader(strings.NewReader(strings.Repeat("x", 1001)))).want(429)

		conn := l.dial(head + "Content-Length: 1000\n\n")
		answers := bufio.NewReader(conn)
		l.wantStatus(answers, 100)
		_, _ = io.WriteString(conn, strings.Repeat("x", 1000))
		l.awaitKey("k", 1, 1)
		a.finish()
		free.want(200)
		l.next("/waiting").finish()
		l.wantStatus(answers, 200)
	}
}

func TestLargeUploadsWaitByDefault(t *testing.T) {
	l := newLab(t, "lock k {;limit 3;}")
	upload := strings.Repeat("x", 12_000_000)
	var calls []*call
	for range 10 {
		calls = append(calls, l.post("/", upload))
	}
	l.awaitKey("k", 3, 7)
	for range calls {
		a := l.next("/")
		if a.body != upload {
			t.Errorf("the back end got a different body, of %d bytes", len(a.body))
		}
		a.finish()
	}
	wantAll(calls, 200)
}

func TestUploadThatWouldUseUpItsCallersShareDoesNotWaitByDefault(t *testing.T) {
	l := newLab(t, "lock k {;max_buffered 16MB;wait 1h;}")
	_, finish := l.hold("/")
	conn := l.dial("POST / HTTP/1.1\nHOST\nContent-Length: 13000000\nExpect: 100-continue\n\n")
	status, err := bufio.NewReader(conn).ReadString('\n')
	l.must(err)
	if !strings.Contains(status, "429") {
		t.Errorf("got %q, want 429", status)
	}
	finish()
}

func TestBodiesBeyondTotalLimitGet429(t *testing.T) {
	l := newLab(t, "lock k {;max_buffered 1500;}")
	_, finish := l.hold("/")
	one, other := l.post("/", strings.Repeat("x", 1000)), l.post("/", strings.Repeat("x", 1000))
	select {
	case <-one.done:
		one.want(429)
	case <-other.done:
		other.want(429)
	}
	one.leave()
	other.leave()
	l.awaitKey("k", 1, 0)
	finish()
}

func TestStalledSenderIsRefusedInTime(t *testing.T) {
	l := newLab(t, "lock k {;wait 20ms;}")
	_, finish := l.hold("/")
	l.wantStatus(bufio.NewReader(l.dial("POST / HTTP/1.1\nHOST\nContent-Length: 10\n\nhalf")), 429)
	finish()
}

func TestWithLingerOffCallerThatLeavesCancelsRequest(t *testing.T) {
	inEachProtocol(t, "lock k {;linger off;}", func(t *testing.T, l *lab) {
		c := l.post("/", "prompt")
		a := l.next("/")
		c.leave()
		l.awaitKey("k", 0, 0)
		l.awaitCancel(a)
	})
}

func (l *lab) awaitCancel(a *arrival) {
	l.t.Helper()
	poll.Until(l.t, "the back end's request is cancelled", func() bool { return a.Context().Err() != nil })
}

func TestHoldUntilAnsweredOutlastsCaller(t *testing.T) {
	inEachProtocol(t, "lock k {;hold_until_answered;}", func(t *testing.T, l *lab) {
		c := l.post("/", "prompt")
		a := l.next("/")
		c.leave()
		<-c.done
		// The answer exceeds the buffers of the sockets, so the proxy must have read on.
		for range 256 {
			l.must(a.stream(strings.Repeat("x", 64<<10)))
		}
		l.awaitKey("k", 1, 0)
		l.must(a.Context().Err())
		a.finish()
	})
}

// shortLease is for tests that wait for a renewal, which comes after 2 seconds. A shorter lease could run out on
// a busy machine.
const shortLease = "lease 6s"

const lockToLose = "lock k {;" + shortLease + ";hold_until_answered;}"

// lose takes the lock on k from its holder.
func (l *lab) lose() {
	l.t.Helper()
	l.awaitKey("k", 1, 0)
	lock, _, _ := l.node().Lock("k")
	_, err := l.node().ForceRelease("k", lock.Token)
	l.must(err)
}

func TestLostLockGives503IfNothingWasSent(t *testing.T) {
	effort.SkipIfQuick(t)
	inEachProtocol(t, lockToLose+";lock other {;hold_until_answered;};handle_errors {;respond sorry 503;}", func(t *testing.T, l *lab) {
		c := l.get("/")
		a := l.next("/")
		l.lose()
		l.awaitCancel(a)
		if got := c.want(503).body; got != "sorry" {
			t.Errorf("got %q", got)
		}
	})
}

func TestLostLockEndsWaitForSecondLock(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, "lock /both k {;"+shortLease+";};lock other")
	_, finish := l.hold("/")
	both := l.post("/both", "prompt")
	l.awaitKey("other", 1, 1)
	l.lose()
	both.want(503)
	l.awaitKey("other", 1, 0)
	finish()
}

func TestLostLockCutsOffStream(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, lockToLose)
	conn := l.dial("GET / HTTP/1.1\nHOST\n\n")
	a := l.next("/")
	l.must(a.stream("first"))
	answer := l.wantStatus(bufio.NewReader(conn), 200)
	l.lose()
	if text, err := io.ReadAll(answer.Body); string(text) != "first" || err != io.ErrUnexpectedEOF {
		t.Errorf("got %q and %v, want a visibly incomplete answer", text, err)
	}
	l.awaitCancel(a)
}

// The lock on other shows when the handler has returned.
func TestLostLockEndsRequestThatIsBlockedOnItsCaller(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, lockToLose+";lock other")
	t.Log("the caller does not read")
	l.dial("GET / HTTP/1.1\nHOST\n\n")
	a := l.next("/")
	go l.lose()
	for a.stream(strings.Repeat("x", 1<<20)) == nil {
	}
	l.awaitKey("other", 0, 0)

	t.Log("the caller does not send")
	conn := l.dial("POST / HTTP/1.1\nHOST\nTransfer-Encoding: chunked\n\n4\nhalf")
	l.lose()
	l.wantStatus(bufio.NewReader(conn), 503)
	l.next("/")
}

// webSocket opens a tunnel through Caddy, and returns its ends.
func (l *lab) webSocket() (caller, backend net.Conn) {
	l.t.Helper()
	caller = l.dial("GET / HTTP/1.1\nHOST\nConnection: Upgrade\nUpgrade: websocket\n\n")
	a := l.next("/")
	backend, _, err := http.NewResponseController(a.w).Hijack()
	l.must(err)
	l.t.Cleanup(func() { backend.Close() })
	_, _ = io.WriteString(backend, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	l.wantStatus(bufio.NewReader(caller), 101)
	return caller, backend
}

func TestWebSocketKeepsItsLockUntilItEnds(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, "lock k {;"+shortLease+";}")
	caller, backend := l.webSocket()
	first, _, _ := l.node().Lock("k")
	poll.Until(l.t, "the lease is renewed", func() bool {
		lock, _, _ := l.node().Lock("k")
		renewed := lock.Token == first.Token && lock.Left > first.Left
		first = lock
		return renewed
	})
	_, _ = io.WriteString(caller, "hi")
	_, err := io.ReadFull(backend, make([]byte, 2))
	l.must(err)
	caller.Close()
	backend.Close()
	l.awaitKey("k", 0, 0)
}

func TestLostLockEndsWebSocket(t *testing.T) {
	effort.SkipIfQuick(t)
	l := newLab(t, lockToLose+";lock other")
	caller, _ := l.webSocket()
	l.lose()
	if _, err := io.ReadAll(caller); os.IsTimeout(err) {
		t.Error("the WebSocket is still open")
	}
	l.awaitKey("other", 0, 0)
}
