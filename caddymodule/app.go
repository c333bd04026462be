package caddymodule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyevents"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/claim"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/logline"
)

func init() {
	caddy.RegisterModule(&App{})
}

// App is the lock server of this Caddy process: the options that all its
// listeners share. Every option has a default, so the app need not be configured;
// a layer4 server with the handler `lock` is enough. A reload changes options at
// once, also for connections that are open, and loses no lock.
type App struct {
	// The longest lease a client may ask for. Default: 24h.
	MaxLease caddy.Duration `json:"max_lease,omitempty"`

	// How many keys may be held or waited for at a time. Default: 10000000.
	MaxKeys int `json:"max_keys,omitempty"`

	// How many acquires may wait for one key. Default: 100000.
	MaxWaitersPerKey int `json:"max_waiters_per_key,omitempty"`

	// How many acquires may wait in total. Default: 10000000.
	MaxWaiters int `json:"max_waiters,omitempty"`

	// How many client connections are served at a time. Default: 100000, or what
	// the process's limit of open files leaves room for if that is less. A greater
	// number than that is lowered to it, with a warning. With access rules those
	// that have shown no right make room for others, and each identity leaves a
	// share to the next one.
	MaxConnections int `json:"max_connections,omitempty"`

	// The length of the longest key, in bytes, at most 1024. Default: 1024.
	MaxKeyBytes int `json:"max_key_bytes,omitempty"`

	// How many bytes of replies may wait for a client that does not read them,
	// at least 65536. Past that it is disconnected. Default: 1048576.
	MaxOutbox int `json:"max_outbox,omitempty"`

	// How long an acquire that can be repeated keeps its place after its
	// connection was lost. Default: 5s.
	ReconnectGrace caddy.Duration `json:"reconnect_grace,omitempty"`

	// After how much silence a client that waits for locks counts as gone, and how
	// long it may leave replies unread. Default: 15s.
	ClientTimeout caddy.Duration `json:"client_timeout,omitempty"`

	// How long a client may stay on one connection. It is then asked to open another one,
	// which loses nothing. TLS checks its certificate again then: whether it has expired,
	// and whether its authority is in the trust_pool.
	// Connections end between 80% of this time and all of it, not all at once. Default: 0,
	// no limit.
	MaxConnectionAge caddy.Duration `json:"max_connection_age,omitempty"`

	// Who may do what. Default: whoever can connect may do everything.
	Access *Access `json:"access,omitempty"`

	// Files with certificate revocation lists, in PEM or DER: with a certificate that its
	// authority has revoked a client may do nothing. They are read again when they change.
	// Placeholders are replaced. Default: none.
	CRLFile []string `json:"crl_file,omitempty"`

	// Write down who took, released, was denied or forced what, without a gap: to the logger
	// lock.audit, which can have a file of its own. A log that takes nothing, such as a full disk,
	// keeps clients waiting. Default: false.
	Audit bool `json:"audit,omitempty"`

	// How long stopping may take: storing the locks for the next start, and telling
	// the clients. Connections that are open after it are cut. From 100ms to 10m.
	// Default: 5s.
	ShutdownTimeout caddy.Duration `json:"shutdown_timeout,omitempty"`

	// The address, host:port, at which clients and peers reach this node. It is one
	// of the peers. Placeholders such as {env.LOCK_ADVERTISE} are replaced. A node
	// without it is alone.
	Advertise string `json:"advertise,omitempty"`

	// The addresses, host:port, of all nodes that serve locks together, this one
	// among them: at most 16, the same list on every node, the node that is to be
	// active first. Placeholders are replaced, and may stand for several addresses
	// with spaces between them. Default: this node alone.
	Peers []string `json:"peers,omitempty"`

	// What nodes prove to each other that they belong together: a random text of at
	// least 16 bytes, which all of them share. To change it, list the new one after
	// the old one on all nodes, then before it, then alone: any is accepted, the
	// first is used. Placeholders such as {env.LOCK_SECRET} or
	// {file./run/secrets/lock} are replaced, so that it need not be in the
	// configuration. Necessary with more than one peer.
	Secret []string `json:"secret,omitempty"`

	// Reach peers with TLS. The listeners of the peers have to speak it then.
	// Without it, peers that are not on this machine are refused, unless
	// insecure_peers is set.
	PeerTLS *PeerTLS `json:"peer_tls,omitempty"`

	// Reach peers on other machines in the clear. Whoever sees the connections sees
	// the names of all locks, and their tokens, and whoever can change them can
	// change locks. Default: false.
	InsecurePeers bool `json:"insecure_peers,omitempty"`

	// When a client gets the answer to a request that changed a lock: "async", at
	// once, so that a crash of the active node can lose the last grants; or "sync",
	// when all standbys that are up to date know of it. Default: async.
	Replication string `json:"replication,omitempty"`

	// How often nodes let each other know that they live, from 5ms to 1m; more often
	// if a peer's failure_timeout needs it. Default: 250ms.
	Heartbeat caddy.Duration `json:"heartbeat,omitempty"`

	// After how much silence a peer counts as dead; at least two heartbeats. What is
	// left of a lease after a failover is at least twice this. Default: 2s.
	FailureTimeout caddy.Duration `json:"failure_timeout,omitempty"`

	// For how long a node that comes before the active one among the peers has been
	// up to date before it gets the role back. Default: 5s.
	FailbackDelay caddy.Duration `json:"failback_delay,omitempty"`

	ctx      caddy.Context
	settings settings
	// lines are the node's for the log of this configuration: each has its own, so that one
	// that hangs does not hold up the next one.
	lines logQueue
	// revocations are there with crl_file.
	revocations *revocations
	// servers are the configuration's servers that serve locks.
	servers []lockServer
	// host is set while this app holds a reference to it.
	host *host

	// addrs are where the configuration serves locks. release gives them up; it is nil
	// while this app has not claimed them. refusal says why it could not.
	addrs   []claim.Address
	release func()
	refusal error
}

// settings are what an app brings into a host.
type settings struct {
	options         replication.Options
	cluster         replication.Cluster
	storage         replication.Storage
	log             *zap.Logger
	audit           *zap.Logger // nil for none
	shutdownTimeout time.Duration
	memory          memoryLimit
}

// The range of shutdown_timeout, and its default.
const (
	defaultShutdownTimeout  = 5 * time.Second
	shortestShutdownTimeout = 100 * time.Millisecond
	longestShutdownTimeout  = 10 * time.Minute
)

// CaddyModule returns the Caddy module information.
func (*App) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "lock",
		New: func() caddy.Module { return new(App) },
	}
}

// Provision checks the options and finds the host. It starts and changes
// nothing: Caddy provisions also what it only validates.
func (a *App) Provision(ctx caddy.Context) error {
	a.ctx = ctx
	log := logline.Printable(ctx.Logger())
	s, err := a.resolve(roomForConnections(), log)
	if err != nil {
		return err
	}
	if s.cluster, err = a.resolveCluster(caddy.NewReplacer()); err != nil {
		return err
	}
	if s.cluster.Dial, err = a.dial(ctx); err != nil {
		return err
	}
	if err := registerMetrics(ctx); err != nil {
		return err
	}
	if a.revocations, err = readRevocations(caddy.NewReplacer(), a.CRLFile); err != nil {
		return err
	}
	s.storage, s.log = ctx.Storage(), log
	if a.Audit {
		s.audit = auditLog(ctx, s.cluster.Advertise)
	}
	s.memory = readMemoryLimit()
	s.options.Memory, s.options.MemoryFrom = s.memory.forClients(), s.memory.from
	a.settings = s
	events, err := ctx.App("events")
	if err != nil {
		return fmt.Errorf("getting the events app: %w", err)
	}
	if err := events.(*caddyevents.App).On("stopping", stoppingHandler{a}); err != nil {
		return fmt.Errorf("subscribing to the stopping event: %w", err)
	}
	if err := events.(*caddyevents.App).On("started", startedHandler{a}); err != nil {
		return fmt.Errorf("subscribing to the started event: %w", err)
	}
	a.host = referHost()
	a.warnOfNoServer(ctx)
	a.warnOfNoPeers(log)
	return nil
}

// resolve returns what counts once defaults are filled in. room is how many
// connections the process has descriptors for.
func (a *App) resolve(room int, log *zap.Logger) (settings, error) {
	o := replication.DefaultOptions()
	o.MaxConnections = min(o.MaxConnections, room)
	override(&o.MaxLease, time.Duration(a.MaxLease))
	override(&o.MaxKeys, a.MaxKeys)
	override(&o.MaxWaitersPerKey, a.MaxWaitersPerKey)
	override(&o.MaxWaiters, a.MaxWaiters)
	override(&o.MaxConnections, a.MaxConnections)
	o.FixedMaxKeys, o.FixedMaxConnections = a.MaxKeys != 0, a.MaxConnections != 0
	override(&o.MaxKeyBytes, a.MaxKeyBytes)
	override(&o.MaxOutbox, a.MaxOutbox)
	override(&o.ReconnectGrace, time.Duration(a.ReconnectGrace))
	override(&o.ClientTimeout, time.Duration(a.ClientTimeout))
	override(&o.MaxConnectionAge, time.Duration(a.MaxConnectionAge))
	override(&o.Heartbeat, time.Duration(a.Heartbeat))
	override(&o.FailureTimeout, time.Duration(a.FailureTimeout))
	override(&o.FailbackDelay, time.Duration(a.FailbackDelay))
	var err error
	if o.Sync, err = isSync(a.Replication); err != nil {
		return settings{}, err
	}
	if err := o.Validate(); err != nil {
		return settings{}, err
	}
	if o.Access, err = a.Access.rules(caddy.NewReplacer()); err != nil {
		return settings{}, err
	}
	warnOfAccess(o.Access, time.Now(), log)
	a.Access.warnOfKeys(log)
	if err := a.Access.checkQuotas(a.configuredLimits(o)); err != nil {
		return settings{}, err
	}
	if o.MaxConnections > room {
		log.Warn("lowered max_connections to fit the open file limit; raise that limit (ulimit -n, LimitNOFILE)",
			zap.String("event", "max-connections-lowered"), zap.Int("max_connections", o.MaxConnections), zap.Int("lowered_to", room))
		o.MaxConnections = room
	}
	timeout := defaultShutdownTimeout
	override(&timeout, time.Duration(a.ShutdownTimeout))
	if timeout < shortestShutdownTimeout || timeout > longestShutdownTimeout {
		return settings{}, fmt.Errorf("shutdown_timeout is %s; write a duration from %s to %s",
			timeout, shortestShutdownTimeout, longestShutdownTimeout)
	}
	return settings{options: o, shutdownTimeout: timeout}, nil
}

// override replaces a default by what is configured.
func override[T comparable](value *T, configured T) {
	var unset T
	if configured != unset {
		*value = configured
	}
}

// Start makes this app's options the ones that count. The first app to start
// starts the node.
func (a *App) Start() error {
	if err := a.PeerTLS.manage(); err != nil {
		return err
	}
	if a.release == nil { // Provision has not claimed the addresses, see isStarting.
		if err := a.claim(true); err != nil {
			return err
		}
	}
	watch, err := a.startRevocations()
	if err != nil {
		return err
	}
	a.settings.memory.tell(&a.settings.options, a.settings.log)
	if err := a.host.add(a); err != nil {
		return err
	}
	watch()
	return nil
}

// Stop ends what Start began. The last app to stop stops the node.
func (a *App) Stop() error { return a.host.remove(a) }

// Cleanup gives back what Provision took. Caddy can clean up an app that was
// started and never stopped.
func (a *App) Cleanup() error {
	if a.host == nil {
		return nil
	}
	err := errors.Join(stopListening(a.ctx), a.host.remove(a))
	// At an exit the claims end with the process. Until then it can still remove Unix sockets,
	// such as the admin endpoint, and the next process must not have made them anew.
	if !caddy.Exiting() {
		a.unclaim()
	}
	a.host = nil
	releaseHost()
	return err
}

// stoppingHandler is called before any app of the configuration stops. If Caddy
// exits, the host ends now: other apps may take for ever to stop, and Caddy stops
// them in random order, so waiting for Stop would risk the locks.
type stoppingHandler struct{ app *App }

// Handle implements [caddyevents.Handler].
func (h stoppingHandler) Handle(context.Context, caddy.Event) error {
	if !caddy.Exiting() || h.app.host == nil {
		return nil
	}
	return h.app.host.end()
}

// Interface guards
var (
	_ caddy.App           = (*App)(nil)
	_ caddy.Provisioner   = (*App)(nil)
	_ caddy.CleanerUpper  = (*App)(nil)
	_ caddyevents.Handler = stoppingHandler{}
	_ caddyevents.Handler = startedHandler{}
)
