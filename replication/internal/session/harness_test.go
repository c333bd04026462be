package session

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/watchdog"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// harness is a server without a cluster. The test sets its service state.
type harness struct {
	*Server
	t      *testing.T
	served sync.WaitGroup
}

// newHarness returns a server that decides. It is checked for leaks at the end of the test.
func newHarness(t *testing.T) *harness {
	watchdog.Watch(t)
	e := env.New(env.Real())
	p := Parts{Env: e, State: service.NewState(), Ledger: new(quota.Ledger), Trail: audit.NewTrail(e)}
	p.Ledger.Configure(e.Options())
	p.Denials = audit.NewDenials(p.Trail)
	p.Shards = shards.New(e, p.State, p.Ledger)
	sender := logship.NewSender(e, new(oplog.Log), p.Shards, &p.Ledger.Memory, &p.State.Gate)
	p.Shards.SetRecorder(sender)
	p.Flush = sender.Flush
	p.Shards.Tokens.Start(1, 0, e.Wall(), 0)
	sender.StartLog(1, 1, oplog.Position{}, true)
	p.State.ExtendClockLease(e.Now(), e.Wall(), time.Hour)
	h := &harness{Server: NewServer(p), t: t}
	h.thaw()
	h.Start()
	t.Cleanup(func() {
		h.awaitConns(0)
		nodetest.Await(t, "the sessions have ended", h.served.Wait)
		h.freeze()
		h.check()
		if err := errors.Join(h.CheckIdle(), h.Shards.CheckIdle(), h.State.Gate.CheckIdle()); err != nil {
			t.Error(err)
		}
	})
	return h
}

func (h *harness) freeze() {
	h.State.Set(service.Status{Mode: service.Frozen})
	h.Shards.Suspend()
}

func (h *harness) thaw() {
	h.State.Set(service.Status{Mode: service.Deciding})
	h.Shards.Resume()
	h.served.Go(h.RetryBuffered)
}

// configure changes the options without applying them to open connections.
func (h *harness) configure(change func(*config.Options)) {
	h.Env.UpdateOptions(change)
	h.Ledger.Configure(h.Env.Options())
	h.Shards.Configure()
}

// serve serves the far end of a connection and returns both sides.
func (h *harness) serve(near, far net.Conn) (*nodetest.Caller, *Conn) {
	h.t.Helper()
	before := h.Conns.list()
	h.served.Go(func() {
		if _, err := h.Serve(far); err != nil {
			h.t.Error(err)
		}
		_ = far.Close()
	})
	var added []*Conn
	poll.Until(h.t, "the connection is registered", func() bool {
		added = slices.DeleteFunc(h.Conns.list(), func(c *Conn) bool { return slices.Contains(before, c) })
		return len(added) > 0
	})
	return nodetest.NewCaller(h.t, near), added[0]
}

func (h *harness) connect() *nodetest.Caller {
	c, _ := h.serve(nodetest.Pipe())
	return c
}

// open returns a connection without a handler.
func (h *harness) open() (*nodetest.ScriptedConn, *Conn) {
	h.t.Helper()
	socket := new(nodetest.ScriptedConn)
	conn, err := h.Open(socket)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() {
		conn.Abort()
		conn.Close()
	})
	return socket, conn
}

func (h *harness) check() {
	h.t.Helper()
	if err := errors.Join(h.Check(), h.Shards.Check(), h.State.Gate.Check()); err != nil {
		h.t.Error(err)
	}
}

func (h *harness) awaitConns(want int) {
	h.t.Helper()
	poll.Until(h.t, fmt.Sprint(want, " connections are open"), func() bool { return h.Conns.Count() == want })
}

func (h *harness) awaitState(c *Conn, want connState) {
	h.t.Helper()
	poll.Until(h.t, fmt.Sprint("the connection reaches state ", want), func() bool { return c.reached(want) })
}

func (h *harness) awaitBuffered(c *Conn, want int) {
	h.t.Helper()
	poll.Until(h.t, fmt.Sprint(want, " requests are buffered"), func() bool {
		c.requestMu.Lock()
		defer c.requestMu.Unlock()
		return len(c.buffer.requests) == want
	})
}
