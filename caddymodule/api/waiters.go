package api

import (
	"errors"
	"net/http"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// waiterNode is a [Node] that can select and remove waiters.
type waiterNode interface {
	Queue(key string, limit int) (replication.Lock, []replication.Waiter)
	PoolMembers(name string) []string
	RemoveWaiter(key, id string, by replication.Requester) (replication.Waiter, error)
}

var _ waiterNode = (*replication.Node)(nil)

// firstWaiter returns the first waiter that is no candidate, or nil. The operator may see the key.
func (v *view) firstWaiter(key string) *adminapi.Waiter {
	contends := func(w replication.Waiter) bool { return !campaign.IsCandidate(w.Left) }
	var queue []replication.Waiter
	if node, ok := v.node.(waiterNode); ok {
		_, queue = node.Queue(key, 1)
	}
	if !slices.ContainsFunc(queue, contends) {
		_, queue, _ = v.node.Lock(key)
	}

	i := slices.IndexFunc(queue, contends)
	if i < 0 {
		return nil
	}
	return new(v.waiterOf(&queue[i]))
}

func (v *view) waitersOf(list []replication.Waiter) []adminapi.Waiter {
	waiters := make([]adminapi.Waiter, len(list))
	for i := range list {
		waiters[i] = v.waiterOf(&list[i])
	}
	return waiters
}

// waiterOf converts a waiter in a queue that the operator may see.
func (v *view) waiterOf(w *replication.Waiter) adminapi.Waiter {
	waiter := adminapi.Waiter{
		ID: w.ID, Owner: ownerOf(w.Owner), Wait: v.waitOf(w.Wait), Sharing: sharingOf(w.Limit),
		Waited: adminapi.Seconds(w.Age), Lease: adminapi.Seconds(w.Lease), Away: w.Away,
	}
	if w.Left != lockcore.Forever && !campaign.IsCandidate(w.Left) {
		waiter.WaitLeft = new(adminapi.Seconds(w.Left))
	}
	return waiter
}

// waitOf converts a wait in a queue that the operator may see. It hides a blocker at a hidden key.
func (v *view) waitOf(w replication.Wait) adminapi.Wait {
	if w.Wants.Key == "" {
		return adminapi.Wait{}
	}

	w = w.Within(func(key []byte) bool { return string(key) == w.Wants.Key || v.Includes(key) })
	wait := adminapi.Wait{Place: w.Place, Wants: &adminapi.Wants{Key: adminapi.KeyOf(w.Wants.Key), Take: w.Wants.Take, Text: w.Wants.String()}}
	if w.Blocker == nil {
		return wait
	}

	wait.BlockedBy = &adminapi.Blocker{Reason: adminapi.BlockedByHolder, Text: w.Why()}
	if w.Blocker.IsWaiter() {
		wait.BlockedBy.Reason = adminapi.BlockedByWaiter
	}
	if key := w.Blocker.Claim.Key; key != "" {
		wait.BlockedBy.Who = new(ownerOf(w.Blocker.Who))
		wait.BlockedBy.Key = new(adminapi.KeyOf(key))
		wait.BlockedBy.For = adminapi.Seconds(w.Blocker.Age)
		wait.BlockedBy.Take = w.Blocker.Claim.Take
	}
	return wait
}

// mayRemoveWaiters reports whether the operator may force-release a key, or every member of the pool with
// that name.
func (v *view) mayRemoveWaiters(key string) bool {
	node, ok := v.node.(waiterNode)
	if !ok {
		return false
	}

	members := node.PoolMembers(key)
	if members == nil {
		return v.mayForceRelease(key)
	}
	for _, member := range members {
		if !v.mayForceRelease(member) {
			return false
		}
	}
	return true
}

func (h *Handler) removeWaiter(v *view, w http.ResponseWriter, key, id string, by replication.Requester) error {
	node, ok := v.node.(waiterNode)
	switch {
	case !ok:
		return errorf(http.StatusNotImplemented, "this node cannot remove waiters")
	case id == "":
		return errorf(http.StatusBadRequest, "the waiter is empty; pass its id from the queue")
	case !v.mayRemoveWaiters(key):
		return v.forbidden("remove a waiter for", "force_release", key)
	}

	removed, err := node.RemoveWaiter(key, id, by)
	switch {
	case errors.Is(err, replication.ErrNotWaiting):
		return &Error{http.StatusNotFound, err}
	case err != nil:
		return v.conflict(err)
	}

	who := &removed.Owner
	h.config.Log().With(removed.Fields()...).Warn("waiter removed",
		zap.String("event", "waiter-removed"), zap.String("key", key), zap.Duration("waited", removed.Age),
		zap.String("identity", who.Identity), zap.String("client", who.Client), logline.ClientName(who.Client), zap.String("client_addr", who.Addr),
		zap.String("by", by.Addr), zap.String("by_user", by.User), zap.String("operator", by.Operator))
	return writeJSON(w, v.waiterOf(&removed))
}
