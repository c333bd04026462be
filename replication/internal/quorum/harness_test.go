package quorum_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
)

// These tests run three real nodes on one goroutine, in virtual time. Unlike the simulator, the
// harness has no chance in it, and lets a test decide about each Raft message.

const (
	timeout = time.Second
	latency = time.Millisecond
)

var addrs = []string{"a:1", "b:1", "c:1"}

type world struct {
	t      *testing.T
	now    time.Duration
	timers []*timer
	sizes  env.Sizes
	// a is the first leader.
	a, b, c *host
	// passes decides whether a Raft message, or a part of a snapshot, arrives. It may be nil.
	passes func(from, to *host, r quorum.Received) bool
}

type timer struct {
	w  *world
	at time.Duration
	f  func()
}

func (t *timer) Stop() bool {
	before := len(t.w.timers)
	t.w.timers = slices.DeleteFunc(t.w.timers, func(other *timer) bool { return other == t })
	return len(t.w.timers) < before
}

func (t *timer) Reset(d time.Duration) bool {
	wasSet := t.Stop()
	t.at = t.w.now + d
	i, _ := slices.BinarySearchFunc(t.w.timers, t.at+1, func(other *timer, at time.Duration) int { return int(max(-1, min(1, other.at-at))) })
	t.w.timers = slices.Insert(t.w.timers, i, t)
	return wasSet
}

func (w *world) after(d time.Duration, f func()) env.Timer {
	t := &timer{w: w, f: f}
	t.Reset(d)
	return t
}

func (w *world) run(d time.Duration) {
	end := w.now + d
	for len(w.timers) > 0 && w.timers[0].at <= end {
		next := w.timers[0]
		w.timers, w.now = w.timers[1:], max(w.now, next.at)
		next.f()
	}
	w.now = end
}

func (w *world) until(what string, is func() bool) {
	w.t.Helper()
	for end := w.now + 20*timeout; !is(); w.run(latency) {
		if w.now > end {
			w.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// newWorld returns a quorum in which all nodes are in sync.
func newWorld(t *testing.T, sizes env.Sizes) *world {
	w := &world{t: t, sizes: sizes}
	w.a, w.b, w.c = &host{w: w, addr: addrs[0]}, &host{w: w, addr: addrs[1]}, &host{w: w, addr: addrs[2]}
	for _, h := range w.hosts() {
		h.disk = new(memdisk.Dir)
		h.start()
	}
	w.awaitSync()
	return w
}

func (w *world) hosts() []*host { return []*host{w.a, w.b, w.c} }

func (w *world) awaitSync() {
	w.t.Helper()
	w.until("a leads two nodes in sync", func() bool { return w.a.node.Serving() && len(w.a.node.Status().Synced) == 2 })
	w.run(timeout) // No election follows another sooner.
}

type host struct {
	w    *world
	addr string
	disk *memdisk.Dir
	// diskTime is how long each piece of disk work takes.
	diskTime time.Duration
	// clockOrigin is when the monotonic clock of the next start reads 0.
	clockOrigin time.Duration
	// rules are the access rules for the next start. They may be nil.
	rules *access.Rules
	// node is nil while the host is down.
	node   *replication.Node
	events peer.Handler
	logs   *observer.ObservedLogs
	links  []*link
}

func (h *host) start() {
	w := h.w
	var node *replication.Node
	origin := h.clockOrigin
	after := func(d time.Duration, f func()) env.Timer {
		return w.after(d, func() {
			if h.node == node {
				f()
			}
		})
	}
	node = replication.NewNodeIn(replication.World{
		Runtime: env.Runtime{
			Clock:     func() (time.Duration, time.Time) { return w.now - origin, time.Unix(946684800, 0).Add(w.now) },
			AfterFunc: after, Go: func(f func()) { after(0, f) }, Disk: func(f func()) { after(h.diskTime, f) }, Simulated: true,
		},
		NewTransport: func(events peer.Handler) engine.Transport {
			h.events = events
			return transport{}
		},
		Sizes: w.sizes, SmallJournal: 4 << 10,
	})
	core, logs := observer.New(zap.InfoLevel)
	h.node, h.logs = node, logs
	o := replication.DefaultOptions()
	o.Quorum, o.FailureTimeout, o.Heartbeat, o.FailbackDelay = true, timeout, timeout/4, timeout
	o.Access = h.rules
	err := node.Start(context.Background(), replication.Settings{
		Options: o, Storage: new(memstorage.Storage), Journal: h.disk, Log: zap.New(core),
		Cluster: replication.Cluster{Advertise: h.addr, Peers: addrs, Secrets: []string{"a secret of this test"}},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	for _, other := range w.hosts() {
		if other != h && other.node != nil {
			w.connect(h, other)
		}
	}
}

// kill ends the node, and tells its peers that the process is gone.
func (h *host) kill() {
	h.node = nil
	for _, l := range slices.Clone(h.links) {
		l.end()
		l.other.from.events.DialFailed(h.addr, peer.Refused, net.ErrClosed)
	}
}

func (h *host) logged(event string) int { return h.logs.FilterField(zap.String("event", event)).Len() }

func (h *host) held() int { return h.node.Stats().Held }

// acquire takes the keys with the numbers from first to last, in a round for each ten.
func (h *host) acquire(first, last int) {
	c := h.dial()
	for i := first; i <= last; i++ {
		if c.send(fmt.Sprintf("A#%d 3600 try key/%d", i+1, i)); i%10 == 9 || i == last {
			h.w.until("the keys are granted", func() bool { return c.grants() == i+1-first })
		}
	}
}

type transport struct{}

func (transport) Configure(peer.Config)         {}
func (transport) Redial(string)                 {}
func (transport) Accept(net.Conn, []byte) error { return nil }
func (transport) Close()                        {}

// link is one end of a connection between two nodes. The nodes connect again after it has ended.
type link struct {
	from    *host
	other   *link
	decoder quorum.Decoder
	ended   bool
	// stalled keeps the link from pulling frames.
	stalled bool
}

func (w *world) connect(a, b *host) {
	ab, ba := &link{from: a}, &link{from: b}
	ab.other, ba.other = ba, ab
	a.links, b.links = append(a.links, ab), append(b.links, ba)
	a.events.Up(ab)
	b.events.Up(ba)
}

func (h *host) linkTo(other *host) *link {
	if i := slices.IndexFunc(h.links, func(l *link) bool { return l.other.from == other }); i >= 0 {
		return h.links[i]
	}
	return nil
}

func (l *link) Addr() string { return l.other.from.addr }
func (l *link) Wake()        { l.from.w.after(0, l.pump) }
func (l *link) WakeSoon()    { l.Wake() }
func (l *link) Send()        { l.Wake() }
func (l *link) Answer()      { l.Wake() }
func (l *link) Close(error)  { l.from.w.after(0, l.end) }

func (l *link) pump() {
	w, to := l.from.w, l.other.from
	for !l.ended && !l.stalled {
		pulled := l.from.events.Pull(l, nil, 1)
		if len(pulled) == 0 {
			return
		}
		for frame := range nodetest.Frames(pulled) {
			if r, _ := l.decoder.Receive(frame); r.Message != nil && w.passes != nil && !w.passes(l.from, to, r) {
				continue
			}
			w.after(latency, func() { l.other.deliver(frame) })
		}
	}
}

func (l *link) deliver(frame []byte) {
	if l.ended {
		return
	}
	if err := l.from.events.Frame(l, frame); err != nil {
		l.from.w.t.Errorf("%s rejects a frame: %v", l.from.addr, err)
	}
}

func (*link) Offer(func(), time.Duration) (taken bool) { return false }

func (l *link) end() {
	if l.ended {
		return
	}
	for _, side := range []*link{l, l.other} {
		side.ended = true
		side.from.links = slices.DeleteFunc(side.from.links, func(other *link) bool { return other == side })
		if side.from.node != nil {
			side.from.events.Down(side, net.ErrClosed)
		}
	}
	w, a, b := l.from.w, l.from, l.other.from
	w.after(timeout/4, func() {
		if a.node != nil && b.node != nil && a.linkTo(b) == nil {
			w.connect(a, b)
		}
	})
}

// caller is a client's connection.
type caller struct {
	net.Conn
	session     *session.Conn
	in, replies bytes.Buffer
}

func (h *host) dial() *caller {
	c := new(caller)
	var err error
	if c.session, err = h.node.Open(c); err != nil {
		h.w.t.Fatal(err)
	}
	return c
}

// send passes the lines to the node in one read.
func (c *caller) send(lines ...string) {
	c.in.WriteString(strings.Join(lines, "\n") + "\n")
	for c.in.Len() > 0 && c.session.Step() {
	}
}

func (c *caller) grants() int { return strings.Count("\n"+c.replies.String(), "\nA#") }

func (c *caller) Read(b []byte) (int, error)     { return c.in.Read(b) }
func (c *caller) Write(b []byte) (int, error)    { return c.replies.Write(b) }
func (*caller) Close() error                     { return nil }
func (*caller) RemoteAddr() net.Addr             { return &net.UnixAddr{Name: "memory"} }
func (*caller) SetDeadline(time.Time) error      { return nil }
func (*caller) SetReadDeadline(time.Time) error  { return nil }
func (*caller) SetWriteDeadline(time.Time) error { return nil }

func is(r quorum.Received, kind pb.MessageType) bool { return r.Message.GetType() == kind }
