package caddymodule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyevents"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/caddymodule/internal/claim"
	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/caddymodule/internal/logqueue"
	"github.com/caddylock/caddylock/caddymodule/internal/metrics"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/revocation"
)

func init() {
	caddy.RegisterModule(new(App))
}

// App is a lock server with leases, fair queues, fencing tokens and failover.
//
// Programs acquire a key over TCP or TLS, and queue in order while another program holds it. All
// listeners of a Caddy process serve the same locks. Every option has a default, so a layer4 server
// with the `lock` handler is a complete configuration. In a Caddyfile, options go in the global
// `lock` block:
//
//	{
//		lock {
//			max_lease 1h
//		}
//		layer4 {
//			127.0.0.1:7301 {
//				route {
//					lock
//				}
//			}
//		}
//	}
//
// A reload applies new options immediately, including to open connections, and keeps all locks.
//
// Build Caddy with the package `github.com/caddylock/caddylock`, which includes the layer4 modules,
// the status page and the `caddylock` commands.
//
// See https://github.com/caddylock/caddylock/blob/main/docs/reference/configuration.md for the manual.
type App struct {
	// The longest lease that a client may request. Default: 24h.
	MaxLease caddy.Duration `json:"max_lease,omitempty"`

	// The maximum number of keys that are held or waited for. Default: 10000000, or as many as fit
	// in memory.
	MaxKeys int `json:"max_keys,omitempty"`

	// The maximum number of waiters for one key. Default: 100000.
	MaxWaitersPerKey int `json:"max_waiters_per_key,omitempty"`

	// The maximum number of waiters across all keys. Default: 10000000, or as many as fit in
	// memory.
	MaxWaiters int `json:"max_waiters,omitempty"`

	// The maximum number of client connections. A value that does not fit the process's open file
	// limit is lowered, with a warning. With access rules, unauthorized connections are evicted in
	// favour of new ones, and each identity is limited to a fair share. Default: 100000, or as many
	// as fit.
	MaxConnections int `json:"max_connections,omitempty"`

	// The maximum length of a key in bytes, at most 1024. Default: 1024.
	MaxKeyBytes int `json:"max_key_bytes,omitempty"`

	// How many bytes of unread replies a client may accumulate before it is disconnected. At least
	// 65536. Default: 1048576.
	MaxOutbox int `json:"max_outbox,omitempty"`

	// How long a disconnected waiter keeps its place in the queue, if its client can resend the
	// acquire. Default: 5s.
	ReconnectGrace caddy.Duration `json:"reconnect_grace,omitempty"`

	// How long a waiting client may stay silent, or any client may leave replies unread, before it
	// is disconnected. A client that has sent neither H nor P may wait in silence. Default: 15s.
	ClientTimeout caddy.Duration `json:"client_timeout,omitempty"`

	// How long a client may use one connection before it is asked to reconnect. It keeps its locks
	// and queue positions, and the new TLS handshake checks its certificate's expiry and CA again.
	// To spread reconnects, each connection ends at 80% to 100% of this age. Default: 0 (no limit).
	MaxConnectionAge caddy.Duration `json:"max_connection_age,omitempty"`

	// How long a wait must be to be recorded in the history and logged. Default: 1s.
	LongWait caddy.Duration `json:"long_wait,omitempty"`

	// How many bytes the history's records may take. The most frequent ones are dropped first.
	// Default: 16777216.
	MaxHistory int `json:"max_history,omitempty"`

	// The keys of scheduled jobs whose last grant the status and the metrics report, at most 500.
	// Every reader of the metrics sees these keys. Default: none.
	Monitor []MonitoredKey `json:"monitor,omitempty"`

	// The rules that say which client may lock which keys. Default: any client that can connect may
	// do anything.
	Access *Access `json:"access,omitempty"`

	// The certificate that Caddy's TLS listeners serve for the names in it, and to clients that send no
	// name. The files are read for every connection, so renewing them needs no reload. Default: the
	// certificates that Caddy loads or manages for its sites.
	Certificate *Certificate `json:"certificate,omitempty"`

	// Files with certificate revocation lists, in PEM or DER. A client with a revoked certificate
	// is denied everything. The files are reloaded when they change. Placeholders are expanded.
	// Default: none.
	CRLFile []string `json:"crl_file,omitempty"`

	// Write a complete audit trail of grants, releases, denials and forced releases to the logger
	// `lock.audit`, which can have its own file. While that log cannot be written, for example on a
	// full disk, clients wait. Default: false.
	Audit bool `json:"audit,omitempty"`

	// How the node records its decisions in Caddy's data directory before it replies. With `on` it
	// hands them to the operating system, so the locks survive a killed process. With `fsync` it
	// waits for the disk, so they survive a power loss too. With `off` a crash loses this node's
	// locks. Quorum replication always waits for the disk, and rejects `off`. Default: `on`.
	Journal string `json:"journal,omitempty"`

	// With `off`, each connection is served by a goroutine of its own, and not by an event loop. That
	// is slower, but does not use epoll directly. After a reload, connections that are
	// in a loop stay there. Default: `on`.
	EventLoop string `json:"event_loop,omitempty"`

	// The time allowed at shutdown for saving the locks and notifying clients. Connections that are
	// still open afterwards are closed. From 100ms to 10m. Default: 5s.
	ShutdownTimeout caddy.Duration `json:"shutdown_timeout,omitempty"`

	// The host:port at which clients and peers reach this node. It must be listed in `peers`.
	// Placeholders such as `{env.LOCK_ADVERTISE}` are expanded. Without it, the node runs alone.
	Advertise string `json:"advertise,omitempty"`

	// The host:port of every node in the cluster, including this one, at most 16. Use the same list
	// on all nodes, with the preferred active node first. Placeholders are expanded and may contain
	// several addresses separated by spaces. Default: only this node.
	Peers []string `json:"peers,omitempty"`

	// The shared secret with which nodes authenticate each other: random text of at least 16 bytes.
	// Required with more than one peer. A node uses the first secret and accepts all of them. To
	// rotate, configure all nodes with "old new", then "new old", then "new". Placeholders such as
	// `{env.LOCK_SECRET}` or `{file./run/secrets/lock}` keep the secret out of the configuration.
	Secret []string `json:"secret,omitempty"`

	// Connect to peers with TLS, which their listeners must accept. Peers on other machines require
	// either this or `insecure_peers`.
	PeerTLS *PeerTLS `json:"peer_tls,omitempty"`

	// Connect to peers on other machines without encryption. An attacker who can read that traffic
	// sees all keys and fencing tokens, and one who can modify it can modify locks. Default: false.
	InsecurePeers bool `json:"insecure_peers,omitempty"`

	// When the active node replies to a request that changed a lock. With `async` it replies
	// immediately, so a crash can lose the latest grants. With `sync` it first waits for all
	// in-sync standbys to acknowledge the change. With `quorum` it waits until a majority of at
	// least three nodes has the change on disk, so only one side of a partition can grant locks.
	// Default: `async`.
	Replication string `json:"replication,omitempty"`

	// The interval between heartbeats, from 5ms to 1m. A node sends them more often if a peer's
	// `failure_timeout` requires it. Default: 250ms.
	Heartbeat caddy.Duration `json:"heartbeat,omitempty"`

	// How long a peer may be silent before it is considered dead. At least two heartbeats. After a
	// failover, every lease has at least twice this time left, up to its full length. Default: 2s.
	FailureTimeout caddy.Duration `json:"failure_timeout,omitempty"`

	// How long a node that precedes the active node in `peers` must be in sync before it becomes
	// active again. Default: 5s.
	FailbackDelay caddy.Duration `json:"failback_delay,omitempty"`

	ctx      caddy.Context
	settings settings
	// oddities are the unusual values that UnmarshalJSON found.
	oddities []option.Oddity
	// logQueue buffers the node's log lines. Each configuration has its own, so a blocked log does
	// not delay the next configuration's log.
	logQueue logqueue.Queue
	// crls is nil without crl_file.
	crls *revocations
	// lists has the latest valid contents of those files.
	lists atomic.Pointer[revocation.Lists]
	// tls says where the certificates that the node serves and trusts come from.
	tls certificateSources
	// servers are the configuration's servers that serve locks.
	servers []listeners.Server
	// hasFrontEnd reports whether an HTTP handler uses the node.
	hasFrontEnd bool
	// frontEnds are those handlers, and hasHandler reports whether a layer4 route has the lock handler.
	frontEnds  []*FrontEnd
	hasHandler bool
	// host is set while this app holds a reference to it.
	host *host

	// addrs are the addresses at which the configuration serves locks.
	addrs []claim.Address
	// releaseClaims is nil unless the app has claimed addrs.
	releaseClaims func()
	// claimErr is the reason why claiming failed, for Admin.Provision.
	claimErr error
}

// CaddyModule returns the Caddy module information.
func (*App) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "lock",
		New: func() caddy.Module { return new(App) },
	}
}

// Provision validates the options and takes a reference to the host. It must not affect the running
// node, because caddy validate also provisions.
func (a *App) Provision(ctx caddy.Context) error {
	a.ctx = ctx
	log := logline.Printable(ctx.Logger())
	s, err := a.resolve(limits.MaxClients(), log)
	if err != nil {
		return err
	}
	if s.cluster, err = a.resolveCluster(caddy.NewReplacer()); err != nil {
		return err
	}
	if err := s.cluster.ValidateFor(&s.options); err != nil {
		return err
	}
	if s.cluster.Dial, err = a.peerDialer(ctx); err != nil {
		return err
	}
	if err := registerMetrics(ctx); err != nil {
		return err
	}
	if a.crls, err = readRevocations(caddy.NewReplacer(), a.CRLFile); err != nil {
		return err
	}
	s.storage, s.log = ctx.Storage(), log
	if a.Audit {
		s.audit = auditLog(log, s.cluster.Advertise)
		reportUnloggedAudit(s.audit, log)
	}
	s.memory = limits.ReadMemory()
	s.options.Memory, s.options.MemoryFrom = s.memory.ForClients(), s.memory.Source
	a.settings = s
	if err := a.provisionCertificates(ctx); err != nil {
		return err
	}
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
	a.host = acquireHost()
	a.warnOfNoServer(ctx)
	a.warnOfNoPeers(log)
	if a.tls.files != nil {
		return a.tls.files.serve(ctx, a.servedNames(ctx)) // This comes last, because the sites' handlers use this app.
	}
	return nil
}

// registerMetrics adds the collector to the configuration's registry, unless it is already there.
// Both Admin and App call it, because Caddy replaces the admin endpoint before it provisions the
// apps, and keeps the new endpoint even if they fail.
func registerMetrics(ctx caddy.Context) error {
	err := ctx.GetMetricsRegistry().Register(metrics.Collector{Node: currentNode})
	if _, already := errors.AsType[prometheus.AlreadyRegisteredError](err); err != nil && !already {
		return fmt.Errorf("registering the metrics: %w", err)
	}
	return nil
}

// Start applies this app's options to the node. The first app to start also starts the node.
func (a *App) Start() error {
	if err := a.PeerTLS.manage(); err != nil {
		return err
	}
	if a.releaseClaims == nil { // Provision has not claimed the addresses, see isStarting.
		if err := a.claim(true); err != nil {
			return err
		}
	}
	watch, err := a.prepareCRLs()
	if err != nil {
		return err
	}
	a.settings.options.RequestLease = a.requestLease()
	a.settings.memory.Log(&a.settings.options, a.settings.log)
	if !a.settings.options.NoEventLoop {
		limits.MakeRoomForEventLoop(a.settings.log)
	}
	if err := a.host.add(a); err != nil {
		return err
	}
	watch()
	go a.host.followCertificates(a)
	return nil
}

// Stop withdraws this app's options. The last app to stop also shuts the node down.
//
// A single node that a reload removes serves the running requests of lock directives to their end.
func (a *App) Stop() error { return a.host.remove(a) }

// Cleanup releases the host and the address claims. It also does the work of Stop, because Caddy
// can clean up a started app without stopping it.
func (a *App) Cleanup() error {
	if a.host == nil {
		return nil
	}
	err := errors.Join(listeners.CloseAfterFailedStart(a.ctx), a.host.remove(a))
	// On exit, keep the claims until the process ends. Caddy may still remove Unix sockets, such as
	// the admin endpoint, and must not remove ones that the next process has created.
	if !caddy.Exiting() {
		a.unclaim()
	}
	a.host = nil
	releaseHost()
	return err
}

// stoppingHandler shuts the node down when Caddy exits, before any app stops. Waiting for Stop
// could lose the locks, because Caddy stops apps in random order and another app may hang.
//
// Reliance: Caddy emits stopping before it stops any app. See TestProcessExitEndsAPIWaitersAndKeepsTheLock.
type stoppingHandler struct{ app *App }

// Handle implements [caddyevents.Handler].
func (h stoppingHandler) Handle(context.Context, caddy.Event) error {
	if !caddy.Exiting() || h.app.host == nil {
		return nil
	}
	return h.app.host.shutdown()
}

// UnmarshalJSON accepts durations and numbers in the same formats as a Caddyfile. A duration
// without a unit means nanoseconds, as everywhere in Caddy's JSON. Below one millisecond it is
// rejected, because its unit was probably forgotten.
func (a *App) UnmarshalJSON(data []byte) (err error) {
	// A template leaves null where its variable is missing.
	var written struct{ Access json.RawMessage }
	if json.Unmarshal(data, &written) == nil && string(written.Access) == "null" {
		return errors.New("access is null, which would let every client take any lock; write the rules, or leave it out")
	}

	type plain App // has no UnmarshalJSON
	a.oddities, err = option.DecodeJSON(data, (*plain)(a))
	return err
}

// Interface guards
var (
	_ caddy.App          = (*App)(nil)
	_ caddy.Provisioner  = (*App)(nil)
	_ caddy.CleanerUpper = (*App)(nil)
)
