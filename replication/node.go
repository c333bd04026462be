package replication

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/logline"
	"github.com/caddylock/caddylock/replication/oplog"
)

// Env is what a node is run with. It may change while the node runs.
type Env struct {
	Options Options
	// Cluster is which nodes serve together.
	Cluster Cluster
	Storage Storage
	// Prefix is put before the storage keys: it names the node.
	Prefix string
	// TurnedAway counts the connections that did not get to the node because there were too many;
	// nil if none can.
	TurnedAway func() uint64
	// Log should not keep waiting who writes to it: mutexes are held meanwhile.
	Log *zap.Logger
	// Audit is told of everything that becomes of locks, without a gap. It may keep waiting who
	// writes to it, and then keeps clients waiting. nil is for no audit trail.
	Audit *zap.Logger
}

// Node is one lock server, alone or one of a cluster. It is made by NewNode,
// started once, and shut down once. What is asked before the start waits for it, and after the
// end it answers that it is not ready. All methods may be called concurrently.
type Node struct {
	world   World
	options atomic.Pointer[Options]
	logger  atomic.Pointer[zap.Logger]
	// clientLog is logger for what clients can cause at any rate, within clientLines; repeatedLog
	// for what comes again and again.
	clientLog, repeatedLog atomic.Pointer[zap.Logger]
	clientLines            logline.Budget
	// agesSince is the instant since when the greatest age of connections is what it is. It
	// counts from there: else one that is set late would end nearly all of them at once.
	agesSince atomic.Int64

	shards [numShards]shard
	tokens tokenCounter
	quota  nodeQuota
	memory memory
	// waiters counts the acquires that wait.
	waiters nodeQuota
	// identities have what their clients hold.
	identities *identities
	// seen is the greatest generation of any token.
	seen atomic.Uint64

	control  governor
	reunion  reunion
	releases releases
	// conflicts are the keys that turned out to have two holders.
	conflicts conflicts
	guessing  guessing
	// latecomers may return with locks that they stored when the cluster was stopped.
	latecomers latecomers
	// mode says what becomes of requests that cannot be carried out.
	mode atomic.Pointer[mode]
	// Until trustedUntil, and while the wall clock is near trustedWall, the node
	// knows that it was not paused; doubted: it is about to look.
	trustedUntil, trustedWall atomic.Int64
	doubted                   atomic.Bool
	// waiting is how many acquires waited when that was last counted.
	waiting atomic.Int64
	// away counts connections that are being turned away.
	away atomic.Int32
	// turnedAwayBefore is Env.TurnedAway.
	turnedAwayBefore atomic.Pointer[func() uint64]

	// log is what was decided. records: it is kept, for there may be standbys, which
	// are those listed.
	log      oplog.Log
	records  atomic.Bool
	standbys atomic.Pointer[[]*link]
	hold     hold
	pacing   pacing
	// pulling finds what is to be sent on a Link.
	pulling sync.Map

	clients clients
	conns   conns
	traffic traffic
	hub     hub
	denials denials
	trail   trail
	// tokenEnds are the access tokens that operators have been told of.
	tokenEnds tokenEnds

	// reviewing is held while connections are held against the rules that count.
	reviewing sync.Mutex

	// lifecycle guards phase, and is held over a start, a change and an end.
	lifecycle sync.Mutex
	phase     phase

	// storing guards what is in the storage. bound is the generation stored
	// last, boundErr why that failed.
	storing     sync.Mutex
	generations generations
	state       stateStore
	bound       uint64
	boundErr    error
	// storageError is boundErr for those who must not wait for the storage; nil for none.
	storageError atomic.Pointer[error]

	// startup is the context of the start.
	startup context.Context
	// background ends with background work; boundWanted wakes the storing of
	// the next bound.
	background  context.Context
	stop        context.CancelFunc
	running     sync.WaitGroup
	boundWanted chan struct{}
}

// phase is how far a node has got.
type phase uint8

const (
	unstarted phase = iota
	serving
	ended
)

// NewNode returns a node that has not been started. It has no resources that
// would have to be given back.
func NewNode() *Node { return NewNodeIn(realWorld()) }

// NewNodeIn is NewNode for a simulation.
func NewNodeIn(world World) *Node {
	n := &Node{
		world:       world,
		clients:     clients{byName: make(map[string]*client)},
		conns:       conns{begun: make(chan struct{}), empty: make(chan struct{}), networks: make(map[string]int)},
		boundWanted: make(chan struct{}, 1),
	}
	n.background, n.stop = context.WithCancel(context.Background())
	n.identities = newIdentities(&n.quota, &n.waiters, &n.memory)
	n.log.Tail = world.LogTail
	n.trail.node = n
	n.control.links, n.control.failures = make(map[string]*link), make(map[string]error)
	n.control.changed = make(chan struct{})
	n.control.opening = make(chan struct{})
	n.standbys.Store(new([]*link))
	n.hold.release(math.MaxUint64)
	n.mode.Store(&mode{kind: parks})
	n.trustedUntil.Store(math.MaxInt64)
	n.tokens.onNearlyFull = n.wantBound
	options := DefaultOptions()
	n.options.Store(&options)
	n.quota.max.Store(int64(options.MaxKeys))
	n.waiters.max.Store(int64(options.MaxWaiters))
	n.identities.configure(&options)
	n.conns.memory = &n.memory
	n.makeBudget()
	n.setLog(zap.NewNop())
	n.makeTables()
	return n
}

func (n *Node) makeTables() {
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.node = n
		if s.table != nil {
			s.table.Clear()
		}
		s.table = lockcore.NewTable(&n.tokens, &n.quota, n.limits(n.options.Load()))
		s.armed = lockcore.Never
		s.mu.Unlock()
	}
	n.quota.used.Store(0)
}

// now is the present instant of the node's monotonic clock.
func (n *Node) now() lockcore.Instant {
	mono, _ := n.world.Clock()
	return lockcore.Instant(mono)
}

// wall is the time of the wall clock.
func (n *Node) wall() time.Time {
	_, wall := n.world.Clock()
	return wall
}

// Reconfigure makes other options count, from now on, for everybody. Under another
// address the node joins its cluster anew, after a handoff if it is active.
func (n *Node) Reconfigure(env Env) {
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	n.configure(env)
	n.review()
	if n.phase == serving {
		n.reconfigureCluster(env.Cluster)
	}
	// The storage may be another one, which does not know the generation yet.
	n.wantBound()
}

func (n *Node) configure(env Env) {
	if env.Options.MaxConnectionAge != n.options.Load().MaxConnectionAge {
		n.agesSince.Store(int64(n.now()))
	}
	env.Options.Access = env.Options.Access.At(n.wall())
	before := n.options.Load().Access
	n.options.Store(&env.Options)
	n.turnedAwayBefore.Store(&env.TurnedAway)
	n.setLog(env.Log)
	n.trail.configure(env.Audit, before, env.Options.Access)
	n.quota.max.Store(int64(env.Options.MaxKeys))
	n.waiters.max.Store(int64(env.Options.MaxWaiters))
	n.identities.configure(&env.Options)
	n.memory.configure(&env.Options)
	storage := env.Storage
	if n.world.loops {
		storage = boundedStorage{storage}
	}
	n.storing.Lock()
	n.generations = generations{storage: storage, key: env.Prefix + "generation"}
	n.state = stateStore{storage: storage, key: env.Prefix + "state"}
	n.storing.Unlock()
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.table.SetLimits(n.limits(&env.Options))
		s.mu.Unlock()
	}
}

// describe fills in what H answers: the role, and who is active.
func (n *Node) describe(r *wire.Reply) {
	r.Generation = max(n.seen.Load(), n.tokens.generation())
	r.Role, r.Active = wire.RoleStandby, []byte("?")
	switch m := n.mode.Load(); m.kind {
	case decides, waits:
		r.Role, r.Active = wire.RoleActive, []byte("-")
		r.Generation = n.tokens.generation()
	case redirects:
		r.Active, r.Generation = []byte(m.addr), m.generation
	}
}

// Serving reports whether the node decides about locks.
func (n *Node) Serving() bool {
	s := &n.shards[0]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.serving
}

// expiry is an expired lease that somebody waited for.
type expiry struct {
	key     string
	holder  lockcore.Owner
	token   uint64
	waiters int
}

func expiryOf(e *lockcore.Effect) expiry {
	return expiry{key: string(e.Key), holder: e.Owner.Named(), token: e.Token, waiters: e.Waiters}
}

// makeBudget bounds the lines of clientLog.
func (n *Node) makeBudget() {
	n.clientLines.Clock = func() time.Duration { return time.Duration(n.now()) }
	if n.world.loops {
		n.clientLines.AfterFunc = func(d time.Duration, f func()) { n.world.AfterFunc(d, f) }
	}
}

func (n *Node) setLog(log *zap.Logger) {
	n.clientLines.Flush() // The log before may be closed soon.
	log = logline.Printable(log)
	n.logger.Store(log)
	n.clientLog.Store(n.clientLines.Logger(log))
	n.repeatedLog.Store(log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Minute, 1, 0)
	})))
}

func (n *Node) logExpiry(e expiry) {
	identity := zap.Skip()
	if e.holder.Identity != "" {
		identity = zap.String("identity", e.holder.Identity)
	}
	n.clientLog.Load().Info("lease expired while others waited",
		zap.String("event", "lease-expired"), zap.String("key", e.key), zap.String("token", wire.FormatToken(e.token)), zap.Int("waiters", e.waiters),
		identity, zap.String("client", e.holder.Client), zap.String("client_addr", e.holder.Addr))
}
