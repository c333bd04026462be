package httplock

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// filteredWriter passes each write through a filter, which keeps its length.
type filteredWriter struct {
	io.Writer
	filter func([]byte) []byte
}

func (w filteredWriter) Write(p []byte) (int, error) { return w.Writer.Write(w.filter(p)) }

// link returns another address of the remote node, at which all traffic passes the filter.
func (l *lab) link(filter func([]byte) []byte) (addr string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	l.must(err)
	l.t.Cleanup(func() { listener.Close() })

	node := l.remote
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(filteredWriter{to, filter}, from)
		to.Close()
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far := node.Connect(replication.Caller{})
			go forward(near, far)
			go forward(far, near)
		}
	}()
	return listener.Addr().String()
}

// freezableLink returns a link. After freeze, each end of it looks to the other like a stopped process.
func (l *lab) freezableLink() (addr string, freeze func() (thaw func())) {
	var gate sync.RWMutex
	addr = l.link(func(p []byte) []byte {
		gate.RLock()
		defer gate.RUnlock()
		return p
	})
	return addr, func() func() {
		gate.Lock()
		return sync.OnceFunc(gate.Unlock)
	}
}

func TestWaitersOfAFrozenProxyDelayOthersOnlyBriefly(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for seconds")
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	link, freeze := l.freezableLink()
	l.load("@frozen not path /live;lock @frozen k {;servers " + link + ";};lock /live k {;wait 10s;servers " + addr + ";}")
	_, finish := l.hold("/live")
	frozen := l.queue("k", 1, 12)
	live := l.get("/live")
	l.awaitKey("k", 1, 13)

	thaw := freeze()
	defer thaw()
	finish()
	l.next("/live").finish()
	live.want(200)

	thaw()
	for range frozen {
		l.nextAny().finish()
	}
	wantAll(frozen, 200)
}

// Package requestlock tests in virtual time how soon an impatient client gives up.
func TestOnlyADirectiveThatMayPassIsImpatient(t *testing.T) {
	for d, want := range map[*Directive]bool{{}: false, {Unavailable: "pass"}: true, {FallbackLimit: 2}: true} {
		d.Key, d.Servers = "k", []string{"127.0.0.1:1"}
		if s, err := d.settings(caddy.Context{}); err != nil || s.Servers.Impatient != want {
			t.Errorf("%+v: got %+v and %v", d, s.Servers, err)
		}
	}
}

func TestFrozenServerCutsNothingAndLeavesTheFallbackLimit(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for seconds")
	l := newLab(t, "")
	l.serveRemote(ports.Free(t), nil, replication.DefaultOptions())
	link, freeze := l.freezableLink()
	l.load("lock k {;lease 2s;fallback_limit 2;servers " + link + ";}")
	stream, finishStream := l.hold("/stream")
	l.must(stream.stream("first"))
	calls := l.queue("k", 1, 3)

	thaw := freeze()
	defer thaw()
	passed := l.nextAny()
	passed.finish()
	passed = l.nextAny()
	l.awaitMetric("in_use", 2)
	l.awaitMetric("waiting", 1)

	t.Log("the server knows of neither running request, and yet the last one must wait for both")
	thaw()
	poll.Until(t, "the last request renews a lock", func() bool {
		lock, _, _ := l.node().Lock("k")
		return lock.Holders == 1 && lock.Age > 500*time.Millisecond
	})
	finishStream()
	l.awaitMetric("in_use", 1)
	passed.finish()
	l.nextAny().finish()
	wantAll(calls, 200)
	l.awaitMetric("requests_total", 2, "passed")
}

func TestSeveralLocksOfARequestDoNotDeadlockUnderTheFallbackLimit(t *testing.T) {
	effort.SkipUnlessFull(t, "takes 7 seconds")
	l, down := newLab(t, ""), ports.Free(t)
	lock := func(key, limit string) string {
		return "lock " + key + " {;wait 1h;fallback_limit " + limit + ";servers " + down + ";};"
	}
	login := "forward_auth " + l.backend + " {;uri /login;};"
	l.load("route /twice {;" + lock("k", "2") + lock("k", "1") + lock("k", "1") + "};" +
		"route /ab {;" + lock("a", "1") + login + lock("b", "1") + "};" +
		"route /ba {;" + lock("b", "1") + lock("a", "1") + "}")

	t.Log("a key that is named several times takes one slot")
	_, finish := l.hold("/twice")
	l.awaitMetric("in_use", 1)
	finish()

	t.Log("two requests name their keys in opposite orders")
	first := l.get("/ab")
	between := l.next("/login")
	second := l.get("/ba")
	l.awaitMetric("waiting", 1, "a")
	between.finish()
	l.next("/ab").finish()
	l.next("/ba").finish()
	wantAll([]*call{first, second}, 200)
}
