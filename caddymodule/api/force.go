package api

import (
	"errors"
	"net/http"
	"strconv"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// serveForceRelease ends the lock with one token, all locks of a key up to a token, or one wait.
func (h *Handler) serveForceRelease(v *view, w http.ResponseWriter, r *http.Request) error {
	if v.operator.IsClient {
		return v.needsLogin("force-release a lock or remove a waiter")
	}
	if h.config.ReadOnly {
		return errorf(http.StatusForbidden, "force-release is disabled on this endpoint")
	}
	key, p, err := parseKey(r, "token", "through", "waiter")
	if err != nil {
		return err
	}
	if p.Has("waiter") {
		if p.Has("token") || p.Has("through") {
			return errorf(http.StatusBadRequest, "waiter cannot be combined with token or through; use only one")
		}
		return h.removeWaiter(v, w, key, p.Get("waiter"), h.RequesterOf(v.operator, r))
	}

	name, release := "token", h.releaseOne
	if p.Has("through") {
		if p.Has("token") {
			return errorf(http.StatusBadRequest, "token and through cannot be combined; use only one")
		}
		name, release = "through", h.releaseThrough
	}
	token, err := strconv.ParseUint(p.Get(name), 10, 64)
	if err != nil || token == 0 {
		return errorf(http.StatusBadRequest, "invalid %s %q; pass the token of the lock to release", name, p.Get(name))
	}
	return release(v, w, key, token, h.RequesterOf(v.operator, r))
}

func (h *Handler) releaseOne(v *view, w http.ResponseWriter, key string, token uint64, by replication.Requester) error {
	lock, err := v.forceRelease(key, token, by)
	if err != nil {
		return err
	}
	h.logForced(&lock, 1, by)
	return writeJSON(w, v.lockOf(&lock))
}

// releaseThrough logs only the last lock and the count, because a key can have very many holders.
// The audit trail has them all.
func (h *Handler) releaseThrough(v *view, w http.ResponseWriter, key string, through uint64, by replication.Requester) error {
	last, count, err := v.forceReleaseThrough(key, through, by)
	if count > 0 {
		h.logForced(&last, count, by)
	}
	switch {
	case err != nil && count > 0:
		return errorf(http.StatusConflict, "force-released only %d of the locks: %w", count, err)
	case err != nil:
		return err
	case count == 0:
		return errorf(http.StatusNotFound, "the key has no holder with a token up to %d", through)
	}
	return writeJSON(w, adminapi.Released{Key: adminapi.KeyOf(key), Count: count})
}

// forceReleaseThrough ends a key's locks up to a token. Waiters that get the key meanwhile keep it,
// however great that token is.
func (v *view) forceReleaseThrough(key string, through uint64, by replication.Requester) (last replication.Lock, count int, err error) {
	if err := v.requireForceRelease(key); err != nil {
		return last, 0, err
	}
	for after := uint64(0); ; {
		page := v.holders(key, after, 1)
		through = min(through, page.Newest.Token)
		if len(page.Locks) == 0 || page.Locks[0].Token > through {
			return last, count, nil
		}
		after = page.Locks[0].Token
		switch lock, err := v.forceRelease(key, after, by); {
		case err == nil:
			last, count = lock, count+1
		case !errors.Is(err, replication.ErrNotHeld) && !errors.Is(err, replication.ErrTaken):
			return last, count, err
		}
	}
}

func (h *Handler) logForced(lock *replication.Lock, count int, by replication.Requester) {
	holder := &lock.Holder
	h.config.Log().Warn("lock force-released",
		zap.String("event", "force-released"), zap.String("key", lock.Key), zap.String("token", wire.FormatToken(lock.Token)),
		zap.Int("released", count), zap.Int("waiters", lock.Waiters),
		zap.String("identity", holder.Identity), zap.String("client", holder.Client), logline.ClientName(holder.Client), zap.String("client_addr", holder.Addr),
		zap.String("by", by.Addr), zap.String("by_user", by.User), zap.String("operator", by.Operator))
}
