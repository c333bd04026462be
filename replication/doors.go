package replication

import (
	"errors"

	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// OpenDoor ends the node's privacy for good: see [Options.Private]. Settings with peers, or without a RequestLease,
// do the same. Call it before a connection from another program reaches a node that may not have such settings yet.
func (n *Node) OpenDoor() {
	if n.hadDoor.Load() {
		return
	}

	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	wasPrivate := n.env.Options().Private()
	n.env.UpdateOptions(func(o *Options) { o.RequestLease = 0 })
	n.followDoors(wasPrivate)
}

// followDoors applies the options' RequestLease. A node that is no longer private has stopped granting by the time it
// returns, if an ordinary node would not grant. The caller holds lifecycleMu.
func (n *Node) followDoors(wasPrivate bool) {
	o := n.env.Options()
	if n.phase == running {
		n.store.FollowDoors()
		if wasPrivate && !o.Private() {
			n.priority.Tick()
		}
	}
	n.hadDoor.Store(o.RequestLease == 0) // This comes last, because OpenDoor no longer waits then.
}

// Errors of [Node.DataError].
var (
	// ErrForeignData means that other data has taken the place of the node's own.
	ErrForeignData = store.ErrForeignData
	// ErrDiskFails means that the node's disk hangs, or takes no writes.
	ErrDiskFails = errors.New("the disk of this node hangs or fails")
)

// DataError returns [ErrForeignData] or [ErrDiskFails] if that keeps the node from granting, and it knows no other
// node that grants. It does not block.
func (n *Node) DataError() error {
	switch {
	case n.state.Mode() != service.Buffering || !n.store.Stalled():
		return nil
	case n.store.Journal.HasForeignData() && !n.env.Options().Private():
		return ErrForeignData
	}
	return ErrDiskFails
}

// ClaimsPath reports whether the node must keep other processes from the path of its journal. It need not while
// other data hides its own, as under a mount. It reads the disk, which may hang.
func (n *Node) ClaimsPath() bool { return !n.started.Load() || n.store.Journal.ClaimsPath() }
