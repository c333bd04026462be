package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/test/poll"
)

const (
	// patience bounds the wait for an event that must happen.
	patience = 30 * time.Second
	// never is longer than any test.
	never = time.Hour
	// secret must not appear in any log.
	secret = "correct horse battery staple"
)

// network maps node names to loopback listeners. A dial of an unknown name is refused.
type network struct {
	mu sync.Mutex
	at map[string]string // name → real address
}

func newNetwork() *network { return &network{at: make(map[string]string)} }

func (w *network) listen(t *testing.T, name string) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at[name] = ln.Addr().String()
	return ln
}

func (w *network) dial(ctx context.Context, name string) (net.Conn, error) {
	w.mu.Lock()
	at, ok := w.at[name]
	w.mu.Unlock()
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	return dialTCP(ctx, at)
}

// node is a cluster node that has only its links.
type node struct {
	*recorder
	t         *testing.T
	name      string
	links     *Links
	logs      *observer.ObservedLogs
	cfg       Config
	failDials atomic.Bool

	serving sync.WaitGroup
	mu      sync.Mutex
	ln      net.Listener
	conns   []net.Conn
	dialled []net.Conn
	wrap    func(net.Conn) net.Conn // wraps accepted connections, or nil
	ended   []error                 // the results of Accept
}

// newNode makes a node that listens, but does not dial before it is started.
func (w *network) newNode(t *testing.T, name string, peers ...string) *node {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	n := &node{t: t, name: name, recorder: newRecorder(), logs: logs, cfg: Config{
		Self: name, Peers: peers, Secrets: []string{secret},
		Redial: never, Timeout: patience, Log: zap.New(core),
	}}
	n.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if n.failDials.Load() {
			return nil, errors.New("dials are disabled")
		}
		conn, err := w.dial(ctx, addr)
		if err == nil {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.dialled = append(n.dialled, conn)
		}
		return conn, err
	}
	n.links = New(n.recorder)
	n.ln = w.listen(t, name)
	n.serving.Go(n.serve)
	t.Cleanup(func() {
		n.kill(w)
		n.check(t)
		n.checkClosed()
	})
	return n
}

func (n *node) start() { n.links.Configure(n.cfg) }

func (n *node) serve() {
	for {
		conn, err := n.ln.Accept()
		if err != nil {
			return
		}
		n.mu.Lock()
		n.conns = append(n.conns, conn)
		n.mu.Unlock()
		n.serving.Go(func() { n.accept(conn) })
	}
}

func (n *node) accept(conn net.Conn) {
	defer conn.Close()
	n.mu.Lock()
	wrap := n.wrap
	n.mu.Unlock()
	if wrap != nil {
		conn = wrap(conn)
	}
	first := make([]byte, 4)
	if _, err := io.ReadFull(conn, first); err != nil {
		return
	}
	err := n.links.Accept(conn, first)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended = append(n.ended, err)
}

// kill closes the node's listener and connections, as if its process had exited.
func (n *node) kill(w *network) {
	w.mu.Lock()
	if w.at[n.name] == n.ln.Addr().String() {
		delete(w.at, n.name)
	}
	w.mu.Unlock()
	_ = n.ln.Close()
	n.links.Close()
	n.mu.Lock()
	for _, conn := range n.conns {
		_ = conn.Close()
	}
	n.mu.Unlock()
	n.serving.Wait()
}

func (h *handshakes) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.queue.Len()
}

// checkClosed fails the test if closed links have left something behind.
func (n *node) checkClosed() {
	if slots, handshakes := len(n.links.slots), n.links.handshakes.count(); slots+handshakes > 0 {
		n.t.Errorf("%s has %d slots and %d handshakes after Close", n.name, slots, handshakes)
	}
	for _, conn := range n.dialled {
		if conn.Close() == nil {
			n.t.Errorf("%s has not closed its connection to %s", n.name, conn.RemoteAddr())
		}
	}
}

// accepts returns the results of Accept so far.
func (n *node) accepts() []error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.ended)
}

// logged returns how often a problem was logged.
func (n *node) logged(p problem) int {
	return n.logs.FilterMessage(p.message).FilterField(zap.String("event", p.event)).Len()
}

// failure records a call of DialFailed.
type failure struct {
	addr   string
	reason Failure
	err    error
}

// recorder is a Handler that records its calls, checks the Handler contract and queues frames. Like
// a real node, it calls Wake and Close with its mutex held.
type recorder struct {
	mu         sync.Mutex
	up         map[string]*Link
	ups        map[string]int
	downErrs   map[string][]error // of each Down
	failures   []failure
	out        map[string][]byte // frames to be sent to an address
	violations []string          // of the contract
	onFrame    func(l *Link, frame []byte) error
	onUp       func(l *Link)
	onPull     func(l *Link, buf []byte) []byte
}

func newRecorder() *recorder {
	return &recorder{
		up: make(map[string]*Link), ups: make(map[string]int), downErrs: make(map[string][]error),
		out: make(map[string][]byte),
	}
}

func (w *recorder) violation(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

func (w *recorder) check(t *testing.T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, rule := range w.violations {
		t.Error(rule)
	}
	for addr := range w.up {
		t.Errorf("no Down for the link to %s", addr)
	}
}

func (w *recorder) Up(conn Conn) {
	l := conn.(*Link)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.up[l.Addr()] != nil {
		w.violation("a second link to %s came up", l.Addr())
	}
	w.up[l.Addr()] = l
	w.ups[l.Addr()]++
	if w.onUp != nil {
		w.onUp(l)
	}
	l.Wake()
}

func (w *recorder) Frame(conn Conn, frame []byte) error {
	l := conn.(*Link)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.up[l.Addr()] != l {
		w.violation("a frame on a link to %s that is not up", l.Addr())
	}
	if w.onFrame != nil {
		return w.onFrame(l, frame)
	}
	return nil
}

func (w *recorder) Down(conn Conn, err error) {
	l := conn.(*Link)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.up[l.Addr()] != l {
		w.violation("Down of a link to %s that is not up", l.Addr())
	}
	delete(w.up, l.Addr())
	w.downErrs[l.Addr()] = append(w.downErrs[l.Addr()], err)
	l.Wake()
	l.Close(nil)
}

func (w *recorder) DialFailed(addr string, reason Failure, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.up[addr] != nil {
		w.violation("DialFailed for %s while its link is up", addr)
	}
	w.failures = append(w.failures, failure{addr, reason, err})
}

func (w *recorder) Pull(conn Conn, buf []byte, max int) []byte {
	l := conn.(*Link)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.up[l.Addr()] != l {
		w.violation("Pull for a link to %s that is not up", l.Addr())
	}
	if w.onPull != nil {
		return w.onPull(l, buf)
	}
	out := w.out[l.Addr()]
	if len(buf) != 0 || max <= 0 {
		w.violation("Pull into %d bytes, at most %d", len(buf), max)
	}
	buf = append(buf, out...)
	w.out[l.Addr()] = out[:0]
	return buf
}

// send queues a frame for addr and wakes the link, if there is one.
func (w *recorder) send(addr string, payload []byte) { w.sendSoon(addr, payload, true) }

// sendSoon is like send, but uses WakeSoon unless now is set.
func (w *recorder) sendSoon(addr string, payload []byte, now bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.out[addr] = AppendFrame(w.out[addr], payload)
	l := w.up[addr]
	switch {
	case l == nil:
	case now:
		l.Wake()
	default:
		l.WakeSoon()
	}
}

// link returns the link to addr, or nil.
func (w *recorder) link(addr string) *Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.up[addr]
}

func (w *recorder) linked(addr string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ups[addr]
}

// ends returns the errors with which links to addr have ended.
func (w *recorder) ends(addr string) []error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.downErrs[addr])
}

// endedBy reports whether a link to addr has ended with the given error.
func (w *recorder) endedBy(addr string, reason error) bool {
	return slices.ContainsFunc(w.ends(addr), func(err error) bool { return errors.Is(err, reason) })
}

func (w *recorder) failed() []failure {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.failures)
}

// awaitFailure returns the first failed dial.
func (w *recorder) awaitFailure(t *testing.T) failure {
	t.Helper()
	poll.Until(t, "a dial has failed", func() bool { return len(w.failed()) > 0 })
	return w.failed()[0]
}

// sameLink reports whether the links of both nodes are the two ends of one connection.
func sameLink(a, b *node) bool {
	la, lb := a.link(b.name), b.link(a.name)
	if la == nil || lb == nil {
		return false
	}
	localA, remoteA := la.sock.Addrs()
	localB, remoteB := lb.sock.Addrs()
	return localA.String() == remoteB.String() && remoteA.String() == localB.String()
}

func awaitLink(t *testing.T, a, b *node) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("%s and %s are linked", a.name, b.name), func() bool { return sameLink(a, b) })
}

// startInOrder starts nodes so that only the first one's dials succeed and no links compete.
func startInOrder(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range slices.Backward(nodes[1:]) {
		n.failDials.Store(true)
		n.start()
		poll.Until(t, n.name+" has failed its first dials", func() bool { return len(n.failed()) == len(n.cfg.Peers) })
		n.failDials.Store(false)
	}
	nodes[0].start()
	for _, n := range nodes[1:] {
		awaitLink(t, nodes[0], n)
	}
}
