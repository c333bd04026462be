package lockapi

import (
	"errors"
	"net/http"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// postWithinBudget answers a POST, and counts it in the memory budget meanwhile. A request that has
// no room to wait still gets a free key, as it does at max_waiters.
func (h *Handler) postWithinBudget(w http.ResponseWriter, r *http.Request, q *request) error {
	size := requestmemory.Of(r) + q.membersBytes()
	if r.ContentLength != 0 {
		size += maxBodyBytes
	}
	if q.wait != wire.Try && h.Memory.Take(size) == nil {
		defer h.Memory.Return(size)
		return h.post(w, r, q)
	}

	// A try counts too, because it waits for seconds if the node is full or away.
	if h.Memory.TakeBriefly(size) != nil {
		return noMemory(w, r)
	}
	defer h.Memory.Return(size)

	q.crowdedOut = q.wait != wire.Try
	q.wait = wire.Try
	err := h.post(w, r, q)
	if p, ok := errors.AsType[*problem](err); ok && q.crowdedOut && p.Code == wire.CodeTaken {
		return noMemory(w, r)
	}
	return err
}

func noMemory(w http.ResponseWriter, r *http.Request) *problem {
	requestmemory.CloseConnection(w, r)
	return newProblem(http.StatusTooManyRequests, wire.CodeTooManyWaiters, "%v; try again later", requestmemory.ErrFull)
}
