package session

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session/outbox"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Parts are the parts of a node that sessions use.
type Parts struct {
	Env     *env.Env
	State   *service.State
	Ledger  *quota.Ledger
	Shards  *shards.Set
	Trail   *audit.Trail
	Denials *audit.Denials
	// Flush sends the decisions of a batch of requests to the other nodes.
	Flush func()
	// ClientsReturned is called at the first hello after a silence in which a lease has expired, outside of
	// any shard.
	ClientsReturned func()
	// SendHeartbeats tells the other nodes of a changed job. It is called outside of any shard.
	SendHeartbeats func()
	// NoteOutcome gets a request that says how a job ended, with its effects. It is called under the
	// shard's mutex, before the observers.
	NoteOutcome func(shard int, r *wire.Request, effects []lockcore.Effect)
	// DoubtWait returns how much longer the node grants nothing because it may lack locks. It may be nil.
	DoubtWait func() time.Duration
	// Journal may be nil.
	Journal outbox.Committer
}

// Server serves all client connections of a node. Its methods may be called concurrently.
type Server struct {
	Parts
	Conns *Registry

	clients  clientTable
	outboxes outbox.Shared
	counters counters
	// tokenExpiry belongs to housekeeping.
	tokenExpiry expiryWatch
	// started is closed by Start or Close.
	started   chan struct{}
	startOnce sync.Once
	// rejecting counts the connections that are receiving their rejection.
	rejecting atomic.Int32
	blockage  blockage
	// agesSince is when max_connection_age last changed.
	agesSince atomic.Int64
	// movingUntil ends the time in which a connection that closes was probably given up in a pause.
	movingUntil atomic.Int64
	// oldTokensUntil ends the time in which tokens of earlier generations are not guesses.
	oldTokensUntil atomic.Int64
	// heardAt is when a named client was last heard over the network. It lags by a round of housekeeping.
	heardAt atomic.Int64
	// reviewMu serialises ApplyRules.
	reviewMu sync.Mutex
}

// NewServer returns a server that has not started.
func NewServer(p Parts) *Server {
	p.State.Gate.Release = outbox.Release
	return &Server{
		Parts: p, Conns: newRegistry(p.Env, p.Ledger), started: make(chan struct{}),
		outboxes: outbox.Shared{Env: p.Env, Memory: &p.Ledger.Memory, Gate: &p.State.Gate, Journal: p.Journal},
	}
}

// startTimeout is how long an early connection waits for Start, which usually takes milliseconds.
// It is shorter than the timeout of liveness probes.
const startTimeout = time.Second

// Start serves the connections that wait for the node to start, and all later ones at once.
func (s *Server) Start() { s.startOnce.Do(func() { close(s.started) }) }

// Serve serves a client until its connection ends. If the connection comes from a peer, Serve
// returns the bytes read so far instead. The caller closes the connection.
func (s *Server) Serve(socket net.Conn) (fromPeer []byte, err error) {
	eventloop.DetectTruncation(socket)
	if !env.IsClosed(s.started) {
		select {
		case <-s.started:
		case <-time.After(startTimeout):
		}
	}
	_ = socket.SetDeadline(time.Time{})
	c, err := s.Open(socket)
	if err != nil {
		return c.reject(err)
	}
	switch c.detectCaller() {
	case aPeer:
		s.Conns.removePeer(&c.entry)
		return c.in.bytes(), nil
	case aClient:
		c.serve()
	}
	c.Close()
	return nil, nil
}

// errCARemoved is for a handshake that has outlasted its configuration. The node may no longer have the list that
// revokes its client.
var errCARemoved = errors.New("a reload changed the listener's trust_pool during the handshake, so the client must connect again")

// Open registers a connection without reading from it. The caller then calls [Conn.Step] while
// there is input, and [Conn.Close]. The simulator does so in place of Serve.
func (s *Server) Open(socket net.Conn) (*Conn, error) {
	c := newConn(s, socket)
	if removed, _ := c.principal.caRemoved(); removed {
		return c, errCARemoved
	}
	evicted, err := s.Conns.add(&c.entry)
	if evicted != nil {
		s.Env.ClientLog().With(s.Conns.Summary().Fields()...).Warn("connection limit reached: closed a connection that sent no request or has no rights",
			zap.String("event", "idle-connection-replaced"), zap.Int("most", s.Env.Options().MaxConnections),
			zap.String("identity", evicted.Owner().Identity), zap.String("client_addr", evicted.addr), logline.ClientName(evicted.Owner().Client))
		evicted.Abort()
	}
	if err == nil {
		c.admitByCertificate()
	}
	return c, err
}

// AnnounceActive sends the address of the active node to every client.
func (s *Server) AnnounceActive(addr string, generation uint64) {
	notice := wire.Reply{Kind: wire.KindMoved, Addr: []byte(addr), Generation: generation}
	for _, c := range s.Conns.list() {
		c.expectMove()
		c.notify(&notice)
	}
}

// DropDelayed closes the connections whose replies still wait for other nodes or for the journal. An
// engine calls it when it steps down, and the clients resend their requests. No shard may decide meanwhile.
func (s *Server) DropDelayed() {
	for _, c := range s.Conns.list() {
		if c.out.DropIfDelayed() {
			c.Abort()
		}
	}
}

// helloReply describes this node's role, and the active node if it is another one.
func (s *Server) helloReply(tag uint64) *wire.Reply {
	tokens := &s.Shards.Tokens
	r := &wire.Reply{Kind: wire.KindHello, Tag: tag, Role: wire.RoleStandby, Active: []byte("?"), Generation: tokens.GreatestGeneration()}
	switch status := s.State.Status(); status.Mode {
	case service.Deciding, service.Frozen:
		r.Role, r.Active, r.Generation = wire.RoleActive, []byte("-"), tokens.Generation()
	case service.Redirecting:
		r.Active, r.Generation = []byte(status.Active), status.Generation
	}
	return r
}

// Close rejects new connections and ends the open ones. They may write their last replies until
// ctx ends. Call it once.
func (s *Server) Close(ctx context.Context) {
	empty := s.Conns.stop()
	s.Start()
	for _, c := range s.Conns.list() {
		c.drain()
	}
	select {
	case <-empty:
		return
	case <-ctx.Done():
	}
	s.Abort()
	<-empty
}

// Abort ends all open connections without their last replies. It does not block.
func (s *Server) Abort() {
	for _, c := range s.Conns.list() {
		c.Abort()
	}
}

// ExpectReconnects keeps the order of the queues after a pause of this node. Clients have given up their
// silent connections meanwhile, and resend their acquires on new ones. Call it before the next decision.
func (s *Server) ExpectReconnects() {
	s.movingUntil.Store(int64(s.Env.Now().Add(s.Env.Options().ReconnectGrace)))
}
