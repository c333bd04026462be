package caddymodule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/revocation"
)

// hosts holds the one host while any configuration refers to it. The key is a fixed name, so
// changing options does not create a second node.
var hosts = caddy.NewUsagePool()

// acquireHost returns the process's host, creating it if necessary. Pair each call with
// releaseHost.
func acquireHost() *host {
	h, _, _ := hosts.LoadOrNew(nodeName, func() (caddy.Destructor, error) { return newHost(), nil })
	return h.(*host)
}

func releaseHost() { _, _ = hosts.Delete(nodeName) }

// currentHost returns the process's host without taking a reference, or nil if there is none.
func currentHost() (found *host) {
	hosts.Range(func(_, value any) bool {
		found = value.(*host)
		return false
	})
	return found
}

// currentNode returns the host's node, which need not be running, or nil if there is no host.
func currentNode() *replication.Node {
	if h := currentHost(); h != nil {
		return h.node.Load()
	}
	return nil
}

// host owns the node and keeps it running across reloads.
type host struct {
	// node is never nil. It exists before it starts, so that it can take early connections, and it
	// stays after it stops.
	node atomic.Pointer[replication.Node]
	exit *exit
	// running is a copy of apps for connections, which must not wait for mu.
	running atomic.Pointer[[]*App]

	// mu guards the fields below. It is held while the node starts or shuts down.
	mu sync.Mutex
	// apps are the running apps, oldest first.
	apps []*App
	// fileLock is non-nil exactly while the node runs. It holds no file while a private node's disk takes no writes.
	fileLock *fileLock
	// lacksFiles reports whether a private node has started without its file lock or a stored ID. It then gets no door.
	lacksFiles bool
	// prefix is the prefix of the node's storage keys.
	prefix string
	// nodeUsed reports whether node was ever started. A node cannot start twice.
	nodeUsed bool
	// retained counts the front ends that need the node after its last app. standIn is then among apps.
	retained int
	standIn  *App
	// awaitsTunnels reports whether the exit will stop the node after its last app. That app stays in apps.
	awaitsTunnels bool
}

func newHost() *host {
	h := &host{exit: newExit()}
	h.node.Store(replication.NewNode())
	return h
}

// Destruct implements [caddy.Destructor]. A node that ran has already stopped with the last app. A
// node that never started may still have connections. Destruct closes them, so that their clients
// reconnect to the next node.
func (h *host) Destruct() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodeUsed {
		return nil // A second Shutdown would wait again for a disk that hangs.
	}
	ctx, cancel := context.WithTimeout(context.Background(), defaultShutdownTimeout)
	defer cancel()
	return h.node.Load().Shutdown(ctx)
}

// errExiting keeps a configuration that is loaded during an exit from starting
// the node again.
var errExiting = errors.New("caddy is exiting")

// add registers a as the newest running app, and starts or reconfigures the node. After an
// error nothing has changed.
func (h *host) add(a *App) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if caddy.Exiting() {
		return errExiting
	}
	if h.fileLock != nil {
		err := h.node.Load().CheckReload(h.nodeSettings([]*App{a}))
		if h.lacksFiles && !a.isPrivate() {
			err = fmt.Errorf("it could not create its files in %s, so it only limits requests; make that writable, and restart caddy", caddy.AppDataDir())
		}
		if err != nil {
			return fmt.Errorf("reconfiguring the lock node: %w", err)
		}
		h.setApps(append(slices.Clip(h.apps), a))
		return h.removeLocked(h.standIn)
	}
	if err := h.start(a); err != nil {
		return nameOwner(err)
	}
	h.storeApps([]*App{a})
	return nil
}

// setRevoked updates a's revocation lists. They reach the node only while a is the newest app.
func (h *host) setRevoked(a *App, lists *revocation.Lists) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a.lists.Store(lists)
	if len(h.apps) > 0 && newest(h.apps) == a {
		h.node.Load().SetRevoked(lists)
	}
}

// remove unregisters a, if it is registered. The node continues with the settings of the remaining
// apps, or shuts down if there are none.
func (h *host) remove(a *App) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.awaitsTunnels {
		return nil
	}
	if len(h.apps) == 1 && h.apps[0] == a {
		h.addStandIn(a)
	}
	return h.removeLocked(a)
}

func (h *host) removeLocked(a *App) error {
	i := slices.Index(h.apps, a)
	if i < 0 {
		return nil
	}
	if len(h.apps) == 1 {
		err := h.shutdownLocked(a.settings.shutdownTimeout)
		h.storeApps(nil)
		return err
	}
	h.setApps(slices.Concat(h.apps[:i], h.apps[i+1:]))
	a.logQueue.Flush() // Caddy closes its log next.
	h.awaitAudit(a)
	return nil
}

// awaitAudit waits until the audit trail has stopped using a's log, which Caddy closes next.
func (h *host) awaitAudit(a *App) {
	if a.settings.audit == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.settings.shutdownTimeout)
	defer cancel()
	_ = h.node.Load().AwaitAudit(ctx) // After a timeout, the rest goes to the next log.
}

// setApps replaces the running apps and reconfigures the node if that affects its settings. The
// caller holds mu.
func (h *host) setApps(apps []*App) {
	before := h.apps
	h.storeApps(apps) // This comes first, so that a connection learns of its CA's removal before it loses that CA's list.
	same := newest(before) == newest(apps) && clusterApp(before) == clusterApp(apps) && requestLeaseOf(before) == requestLeaseOf(apps)
	if !same && h.fileLock != nil {
		h.node.Load().Reconfigure(h.nodeSettings(apps))
	}
}

// storeApps replaces the running apps. The caller holds mu, and does not modify apps afterwards.
func (h *host) storeApps(apps []*App) {
	h.apps = apps
	h.running.Store(&apps)
}

// newest returns the app whose options apply.
func newest(apps []*App) *App { return apps[len(apps)-1] }

// clusterApp returns the app whose cluster settings apply. That is the newest app with the same
// membership as the oldest.
//
// Joining or leaving a cluster, or changing the advertised address, has effects that cannot be
// undone, such as giving up the active role. The new configuration may still fail, so such a change
// waits until the old app has stopped. Changes to other peers, secrets and dialling apply
// immediately.
func clusterApp(apps []*App) *App {
	for _, a := range slices.Backward(apps) {
		if sameMembership(&a.settings.cluster, &apps[0].settings.cluster) {
			return a
		}
	}
	return apps[0]
}

// requestLeaseOf returns the value for [replication.Options.RequestLease]. A door ends the node's privacy for good,
// so it too waits until the old app has stopped. A connection that comes sooner opens the door itself.
func requestLeaseOf(apps []*App) time.Duration {
	return cmp.Or(newest(apps).settings.options.RequestLease, apps[0].settings.options.RequestLease)
}

// sameMembership reports whether the node has the same address in a and b, and has peers in either
// both or neither.
func sameMembership(a, b *replication.Cluster) bool {
	return a.Advertise == b.Advertise && (len(a.Peers) > 1) == (len(b.Peers) > 1)
}

// nodeSettings returns the node's settings for the given running apps.
func (h *host) nodeSettings(apps []*App) replication.Settings {
	s, member := &newest(apps).settings, &clusterApp(apps).settings
	options := s.options
	options.Revoked = newest(apps).lists.Load()
	options.RequestLease = requestLeaseOf(apps)
	if m := &member.options; m.Quorum != options.Quorum {
		// A quorum depends on its peers, so its modes wait together with the membership.
		options.Quorum, options.Sync, options.Journal = m.Quorum, m.Sync, m.Journal
	}
	return replication.Settings{
		Options: options,
		Cluster: member.cluster,
		// With "journal off" too, so that the node takes up an old journal and removes it.
		Journal: replication.JournalIn(journalDir()),
		History: replication.JournalIn(historyDir()),
		Answer:  api.Answer,
		Storage: s.storage,
		Prefix:  h.prefix,
		Log:     newest(apps).logQueue.Logger(s.log),
		Audit:   s.audit,

		TurnedAway:   gate.Dropped,
		AdmittedLate: newest(apps).lateArrivalsAt(member.cluster.Advertise),
		Listens:      newest(apps).otherListens,
	}
}

// start takes the file lock and starts the node with a's settings. It releases the lock on failure.
// The caller holds mu.
func (h *host) start(a *App) error {
	if hangingNode != nil {
		return errors.New("the previous lock node did not stop, because its disk did not answer; restart caddy")
	}
	lock, err := takeFileLock(a.isPrivate())
	if err != nil {
		return err
	}
	isLocked := lock.holdsPath()
	if err := h.startNode(a, lock); err != nil {
		_ = lock.release()
		return err
	}

	_, idErr := os.Stat(nodeFile(".id"))
	h.fileLock, h.lacksFiles = lock, !isLocked || idErr != nil
	go lock.follow(h.node.Load().ClaimsPath)
	limits.WarnOfLowFileLimit(a.settings.log)
	return nil
}

// startNode starts the node, or a new one if the current one has already run.
func (h *host) startNode(a *App, lock *fileLock) error {
	id, err := loadNodeID(a.isPrivate())
	if err == nil {
		err = lock.lockID()
	}
	if err != nil {
		return err
	}
	h.prefix = "caddylock/" + id + "/" + nodeName + "/"
	node := h.node.Load()
	if h.nodeUsed {
		node = replication.NewNode()
	}
	if err := node.Start(context.Background(), h.nodeSettings([]*App{a})); err != nil {
		return fmt.Errorf("starting the lock node: %w", err)
	}
	h.node.Store(node)
	h.nodeUsed = true
	requestmemory.Process().ShareWith(node)
	return nil
}

// hangingNode keeps the file lock of a node that may still write to its directory.
var hangingNode *fileLock

// shutdownLocked stops the node, if it runs, and releases the file lock. The caller holds mu and
// has not yet removed the last app.
func (h *host) shutdownLocked(timeout time.Duration) error {
	if h.fileLock == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := h.node.Load().Shutdown(ctx)
	requestmemory.Process().ShareWith(nil)
	newest(h.apps).logQueue.Flush()
	if errors.Is(err, replication.ErrDiskHangs) {
		hangingNode = h.fileLock
	} else {
		err = errors.Join(err, h.fileLock.release())
	}
	h.fileLock = nil
	return err
}

// serve serves a connection from a lock listener until it closes.
func (h *host) serve(conn net.Conn) error {
	node := h.node.Load()
	node.OpenDoor() // Caddy may start the listener before the lock app.
	return node.Serve(conn)
}
