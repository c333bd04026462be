package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// HandoffRequest asks the active node to pass its role on.
type HandoffRequest struct {
	// To is the address of the successor. If it is empty, the best standby takes over.
	To string
	// Keep is how long this node does not take the role back, whatever its priority.
	Keep time.Duration
	// By is recorded in the audit trail.
	By Requester
}

// Handoff makes another node active and returns its address. Once the handoff has begun, it waits
// for at most twice the failure timeout. Besides the errors of RequestHandoff it returns
// [ErrHandoffFailed], [ErrHandoffUnsure] and [ErrStopped].
func (n *Node) Handoff(ctx context.Context, h HandoffRequest) (to string, err error) {
	err = n.retryWhileFrozen(ctx, func() error { return n.RequestHandoff(h) })
	if err == nil {
		to, err = n.engine().AwaitHandoff(ctx)
	}
	n.trail.RecordHandoff(h.By, h.To, to, h.Keep, err)
	return to, err
}

// RequestHandoff begins a handoff without waiting for it. Its errors match [ErrNotActive],
// [ErrNoSuccessor] or [ErrUnderWay].
func (n *Node) RequestHandoff(h HandoffRequest) error { return n.engine().RequestHandoff(h.To, h.Keep) }

// Drain keeps the active role from this node for h.Keep, and returns the address of the active node.
// Unless this node is a standby, it is like Handoff. The node still takes over in a failover, or if
// no other node can, and then hands the role on.
func (n *Node) Drain(ctx context.Context, h HandoffRequest) (active string, err error) {
	if active = n.engine().DrainStandby(h.Keep); active == "" {
		return n.Handoff(ctx, h)
	}
	n.trail.RecordHandoff(h.By, h.To, active, h.Keep, nil)
	return active, nil
}

// ForceRelease releases the lock with the given token and returns it. Other holders of the key keep
// their locks. Its errors match [ErrNotActive], [ErrNotHeld] or [ErrTaken].
//
// The former holder finds out only when it renews or releases, so its resource should check fencing
// tokens. In a cluster without a quorum, a crash right afterwards can bring the lock back.
func (n *Node) ForceRelease(key string, token uint64) (Lock, error) {
	return n.ForceReleaseFor(key, token, Requester{})
}

// ForceReleaseFor is like ForceRelease, and names the operator in the audit trail.
func (n *Node) ForceReleaseFor(key string, token uint64, by Requester) (Lock, error) {
	return decideForOperator(n, func() (Lock, error) { return n.shards.ForceRelease(key, token, by) })
}

// RemoveWaiter ends the wait of the acquire that has this ID in the queue of a key or a pool, and returns it
// as it was. Its client gets the refusal "denied". The errors match [ErrNotActive] or [ErrNotWaiting].
func (n *Node) RemoveWaiter(key, id string, by Requester) (Waiter, error) {
	return decideForOperator(n, func() (Waiter, error) { return n.shards.RemoveWaiter(key, id, by, n.trail.RecordRemoval) })
}

// decideForOperator returns the result of a shard's decision, once the journal and any quorum have it.
func decideForOperator[T any](n *Node, decide func() (T, error)) (T, error) {
	var result, none T
	err := n.retryWhileFrozen(n.env.Context, func() (err error) {
		result, err = decide()
		if errors.Is(err, shards.ErrNotDeciding) {
			return engine.NotActiveError(n.engine().Following())
		}
		return err
	})

	if err == nil && !n.store.Journal.Commit() {
		return none, fmt.Errorf("%w: the journal has not recorded the result; look at the key again", ErrNotActive)
	}
	if !errors.Is(err, ErrNotActive) && !n.engine().AwaitCommit() {
		return none, fmt.Errorf("%w: no majority has confirmed the result; look at the key again", ErrNotActive)
	}
	return result, err
}

// frozenRetryDelay is the time between two tries of an operator's request.
const frozenRetryDelay = 5 * time.Millisecond

// retryWhileFrozen repeats a request that fails with [ErrNotActive] although the node has the active
// role, as it does for a moment after a pause. It gives up after the failure timeout. It adds up its
// own delays instead of reading the clock, because another pause must not use that time up.
func (n *Node) retryWhileFrozen(ctx context.Context, request func() error) error {
	for left := n.Options().FailureTimeout; ; left -= frozenRetryDelay {
		err := request()
		mode := n.state.Mode()
		hasRole := mode == service.Deciding || mode == service.Frozen
		mayWait := left > 0 && ctx.Err() == nil && !n.env.Simulated
		if !errors.Is(err, ErrNotActive) || !hasRole || !mayWait {
			return err
		}

		time.Sleep(frozenRetryDelay)
	}
}

// RecoveryRequest asks a node to go on without locks that it has lost, or without the majority of
// its quorum.
type RecoveryRequest struct {
	// DryRun only checks the request, and describes its result.
	DryRun bool
	// By is recorded in the log.
	By Requester
}

// Recover lets the node go on after a loss. Its errors match [ErrCannotRecover] and say what to do
// instead.
//
// If the node's [Status] has a doubt, Recover ends it. The node then grants keys that clients may
// still hold. Otherwise it makes this node the only voter of a new quorum that has its locks. The
// other nodes join it when they return. Do that only if they are gone for good, or else both sides
// can grant the same key.
func (n *Node) Recover(r RecoveryRequest) (Recovery, error) {
	addr := strings.TrimPrefix(r.By.Addr, "@") // That is all that a Unix socket knows about its client.
	return n.engine().Recover(r.DryRun, cmp.Or(r.By.Operator, r.By.User, addr))
}

// AuditRefusal records in the audit trail that an operator's request was rejected.
func (n *Node) AuditRefusal(by Requester, request string, reason error) {
	n.trail.RecordRefusal(by, request, reason)
}

// AwaitAudit waits until the audit log has every decision made so far. Call it before closing a log
// that a reload has replaced.
func (n *Node) AwaitAudit(ctx context.Context) error { return n.trail.Flush(ctx) }
