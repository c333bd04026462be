package requestlock

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client"
)

// takenFirst returns the limiters that directly follow l, but whose keys come from the request. A
// Caddyfile sorts directives by their matchers, so a limit for each caller can end up behind the
// limit for all. One caller could then fill the common queue.
func (l *Limiter) takenFirst(r *http.Request) (first []*Limiter) {
	if l.Key.Varies() || l.PerUpstream {
		return nil
	}

	for handler := range l.Place.Following(r) {
		other := l.LimiterOf(handler)
		if other == nil {
			break
		}
		if !other.Key.Varies() || other.PerUpstream {
			continue
		}
		if _, err := other.keyOf(r, r.URL, false); err == nil {
			first = append(first, other)
		}
	}
	return first
}

// compare defines the order in which requests wait for keys. Keys made from requests come first, so
// that a request does not hold a slot that all callers share while it waits for its own caller.
func compare(a, b *hold) int {
	if a.key == b.key && a.limiter.PerUpstream == b.limiter.PerUpstream {
		return strings.Compare(a.limiter.Servers.Addrs, b.limiter.Servers.Addrs)
	}
	return cmp.Or(a.rank()-b.rank(), strings.Compare(a.key, b.key))
}

// rank is 0 for a key that a request could make, and otherwise 1. A fixed key within the prefix of
// a template has rank 0, because a key with two places in the order would allow a deadlock. An
// upstream is chosen last.
func (h *hold) rank() int {
	if h.limiter.PerUpstream {
		return 2
	}

	covered := h.limiter.Key.Varies()
	if !covered {
		usages.Range(func(_, u any) bool {
			covered = covered || u.(*usage).key.Covers(h.key)
			return !covered
		})
	}
	if covered {
		return 0
	}
	return 1
}

// takeInOrder acquires h. If h is not free and the visit holds keys that must come after it, it
// gives those back and takes them again afterwards. It keeps them and fails if work has run under them.
func (v *visit) takeInOrder(h *hold, r *http.Request) error {
	var later []*hold
	for _, other := range v.holds {
		if !other.running {
			continue
		}
		switch order := compare(other, h); {
		case order == 0 && other.satisfies(h.limiter):
			return nil
		case order >= 0:
			later = append(later, other)
		}
	}
	if len(later) == 0 {
		return v.take(h, r)
	}

	err := h.acquire(v.ctx, 0)
	upgrade := slices.ContainsFunc(later, func(other *hold) bool { return compare(other, h) == 0 })
	if errors.Is(err, client.ErrHeld) && (h.mayWait() || upgrade) {
		if progressOf(r) != v.began {
			return fmt.Errorf("%w: %w", err, errOutOfOrder)
		}
		err = v.retake(h, later, r)
	}

	for _, other := range later {
		if h.replaces(other) {
			other.release() // h has the stricter limit, and one request takes one slot.
		}
	}
	return err
}

// satisfies reports whether the slot of h is within the limits of another limiter for the same key.
func (h *hold) satisfies(l *Limiter) bool {
	if h.lock != nil {
		return h.limiter.Limit <= l.Limit
	}
	return l.Pass && cmp.Or(h.limiter.FallbackLimit, math.MaxInt) <= cmp.Or(l.FallbackLimit, math.MaxInt)
}

// replaces reports whether h makes an earlier hold needless, which did not satisfy the limiter of h.
// A slot without a lock never replaces one with a lock.
func (h *hold) replaces(earlier *hold) bool {
	if !h.running || compare(earlier, h) != 0 {
		return false
	}
	return h.lock != nil || earlier.lock == nil && h.satisfies(earlier.limiter)
}

// retake gives back the later keys, and takes h and them in order. It skips one that h replaces.
func (v *visit) retake(h *hold, later []*hold, r *http.Request) error {
	for _, other := range later {
		other.release()
	}
	slices.SortFunc(later, compare)
	for _, next := range append([]*hold{h}, later...) {
		if next != h && h.replaces(next) {
			continue
		}
		if err := v.take(next, r); err != nil {
			if !errors.Is(err, errReloaded) {
				v.response.abort(v.check(err)) // Handlers in between must not go on without the keys given back.
			}
			return err
		}
	}
	return nil
}
