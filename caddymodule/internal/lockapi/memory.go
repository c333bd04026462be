package lockapi

import (
	"errors"
	"net/http"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// postWithinBudget answers a POST, and counts it in the memory budget if it may wait. A request that
// does not fit still gets a free key, as it does at max_waiters.
func (h *Handler) postWithinBudget(w http.ResponseWriter, r *http.Request, q *request) error {
	if q.wait == wire.Try {
		return h.post(w, r, q)
	}

	size := requestmemory.Of(r)
	if r.ContentLength != 0 {
		size += maxBodyBytes
	}
	if h.Memory.Take(size) == nil {
		defer h.Memory.Return(size)
		return h.post(w, r, q)
	}

	requestmemory.CloseConnection(w, r)
	q.wait = wire.Try
	q.crowdedOut = true
	err := h.post(w, r, q)
	if p, ok := errors.AsType[*problem](err); ok && p.Code == wire.CodeTaken {
		return newProblem(http.StatusTooManyRequests, wire.CodeTooManyWaiters, "%v; try again later", requestmemory.ErrFull)
	}
	return err
}
