package session

import (
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/session/outbox"
)

// Conn is one client connection.
type Conn struct {
	server *Server
	addr   string
	socket *eventloop.Socket
	out    *outbox.Outbox
	entry  entry
	// supervised reports whether the socket is [Supervised], so that silence is no sign of death.
	supervised bool
	// isRemoteClient is set by a hello that came over the network. The node's own probes send none.
	isRemoteClient atomic.Bool
	// knowsPings is set by the first hello or ping. Until then the client is plain, and may wait in silence.
	knowsPings atomic.Bool
	// wakeup makes a waiting handler check its condition again.
	wakeup chan struct{}

	// Any goroutine may read these.
	state    atomic.Uint32
	owner    atomic.Pointer[lockcore.Owner]
	lastRead atomic.Int64
	// aborted reports whether the socket is unusable. Requests already read are still applied.
	aborted atomic.Bool
	// gotRequest reports whether the other end is known to be a client and not a peer.
	gotRequest atomic.Bool
	// mayHaveWaiters saves housekeeping a visit to all shards.
	mayHaveWaiters atomic.Bool
	// movingUntil ends the time in which the client is expected to replace this connection.
	movingUntil atomic.Int64
	// offeredAt is when a waiter got an offer, or 0. See unansweredOffer.
	offeredAt atomic.Int64

	// These belong to the handler.
	in    inbox
	input inputState
	step  step

	// age belongs to housekeeping, and reviewed is guarded by Server.reviewMu.
	age      age
	reviewed policy

	// requestMu is held while requests are processed, and guards the rest.
	requestMu sync.Mutex
	greeting  greeting
	client    *namedClient
	number    uint64
	principal principal
	// identified reports whether the registry has classified the connection by its credentials.
	identified bool
	// formerOwners are the client's owners from before the rules gave it another identity.
	formerOwners []*lockcore.Owner
	guesses      guessDetector
	buffer       buffer
	batch        batch
	list         memberList
	lastPool     *knownPool
	// everQueued reports whether any acquire of this connection has waited in a shard.
	everQueued bool
	// wantsDetails reports whether the client has named [wire.AbilityDetails].
	wantsDetails bool
}

func newConn(s *Server, socket net.Conn) *Conn {
	now, o := s.Env.Now(), s.Env.Options()
	c := &Conn{
		server: s, addr: arrivals.Address(socket), socket: eventloop.NewSocket(socket),
		wakeup: make(chan struct{}, 1), in: newInbox(),
		age: age{openedAt: now, jitter: rand.Float64()}, reviewed: policy{o.Access, o.Revoked},
	}
	c.out = outbox.New(&s.outboxes, c.socket, c)
	c.entry = entry{conn: c, network: arrivals.Network(socket.RemoteAddr().String()), gate: noGate{}}
	if gate, ok := socket.(Gated); ok {
		c.entry.gate = gate
	}
	if certified, ok := socket.(Certified); ok {
		c.principal.credentials.Certificate = certified.ClientCertificate()
	}
	c.principal.verified, _ = socket.(Verified)
	c.principal.isRevoked(o.Revoked) // A reload can drop the list with its CA right after Open has checked that CA.
	if socket, ok := socket.(Supervised); ok {
		c.supervised = socket.IsSupervised()
	}
	c.buffer.alarm.Func = c.retryBuffered
	c.step.read = c.stepRead
	c.lastRead.Store(int64(now))
	identity, _ := c.principal.identity(o.Access)
	c.setOwner("", identity)
	return c
}

func (c *Conn) options() *config.Options { return c.server.Env.Options() }

// Owner implements [shards.Receiver].
func (c *Conn) Owner() *lockcore.Owner { return c.owner.Load() }

func (c *Conn) setOwner(clientID, identity string) {
	c.owner.Store(&lockcore.Owner{Client: clientID, Identity: identity, Addr: c.addr, Account: c.server.Ledger.Of(identity)})
}

// expectMove notes that the client is about to resend its waiting acquires on another connection.
// Later acquires must not pass them if this one closes first.
func (c *Conn) expectMove() {
	c.movingUntil.Store(int64(c.server.Env.Now().Add(c.options().ReconnectGrace)))
}

// Moving implements [lockcore.Mover].
func (c *Conn) Moving() bool {
	return int64(c.server.Env.Now()) < max(c.movingUntil.Load(), c.server.movingUntil.Load())
}

// lastReadAt returns when the client last sent anything.
func (c *Conn) lastReadAt() lockcore.Instant { return lockcore.Instant(c.lastRead.Load()) }

// Wake implements [outbox.Listener].
func (c *Conn) Wake() {
	select {
	case c.wakeup <- struct{}{}:
	default:
	}
}
