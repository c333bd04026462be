package requestlock

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/client"
)

// healthInterval is how often a request looks for an upstream while all are down.
const healthInterval = 250 * time.Millisecond

var (
	errNoUpstream = errors.New("all upstreams are down")
	errTwoPools   = errors.New("two lock directives with per_upstream match the request; give them matchers that exclude each other")
)

// upstreams is the state of a hold whose slot belongs to one upstream of a reverse_proxy. The keys of
// the upstreams form a pool, of which the request takes any free member.
type upstreams struct {
	keys  []string
	byKey map[string]*reverseproxy.Upstream
	// failed has the time at which this request failed at an upstream.
	failed map[string]time.Time
	// first is the request of the first attempt. reverse_proxy may copy its header for every attempt.
	first http.Request
	// err is why the request got no upstream.
	err error
}

// HasPerUpstream reports whether the configuration that is being provisioned has a limiter with
// [Settings.PerUpstream] so far.
func HasPerUpstream(ctx caddy.Context) (found bool) {
	eachUsage(func(u *usage) {
		found = found || slices.ContainsFunc(u.limiters, func(l *Limiter) bool { return l.PerUpstream && l.config == ctx.Done() })
	})
	return found
}

// upstreamHold returns the hold that chooses the upstream, or nil.
func (v *visit) upstreamHold() *hold {
	for _, h := range v.holds {
		if h.upstreams != nil {
			return h
		}
	}
	return nil
}

// serveUpstreams calls next, in which a reverse_proxy calls SelectUpstream for each attempt.
func (v *visit) serveUpstreams(h *hold, w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	err := next.ServeHTTP(w, r)
	failure, _ := errors.AsType[caddyhttp.HandlerError](err)
	switch {
	case h.upstreams.err != nil:
		return v.refuse(h, w, r, h.upstreams.err)
	case !h.running:
		h.outcome = "" // Another handler has answered.
	case failure.StatusCode == http.StatusBadGateway, failure.StatusCode == http.StatusGatewayTimeout:
		v.noteFailure(h)
	case v.response.hasStatus(http.StatusServiceUnavailable) && h.hasAlternative():
		v.connected.Store(true) // Not every transport reports its connections.
		v.noteFailure(h)
	case v.ctx.Err() == nil:
		h.usage.failures.forget(h.upstream)
	}
	return err
}

// SelectUpstream waits for a free upstream of the pool, and locks it for the request. It returns nil if
// the request has passed no limiter with [Settings.PerUpstream].
func SelectUpstream(pool reverseproxy.UpstreamPool, r *http.Request) *reverseproxy.Upstream {
	v := visitOf(r)
	if v == nil || v.upstreamHold() == nil {
		return nil
	}

	h := v.upstreamHold()
	u := h.upstreams
	if h.running { // This is a retry, which may wait as long as the first attempt.
		v.noteFailure(h)
		h.release()
		h.hadPlace = true
		h.mayWaitFor = h.waited + h.limiter.Wait
	} else {
		u.first.Header = r.Header
	}

	err := v.takeUpstream(h, pool, r)
	if h.shortenKey(r, err) {
		err = v.takeUpstream(h, pool, r)
	}
	u.err = v.decide(h, r, err)
	if u.err != nil {
		// A policy cannot return an error, and reverse_proxy retries after nil. An invalid address ends it.
		return &reverseproxy.Upstream{Dial: "refused:by-lock"}
	}

	v.connected.Store(false)
	setFencing(&u.first, h.lock)
	setFencing(r, h.lock)
	return u.byKey[h.upstream]
}

func (v *visit) takeUpstream(h *hold, pool reverseproxy.UpstreamPool, r *http.Request) error {
	u := h.upstreams
	u.keys = nil
	u.byKey = make(map[string]*reverseproxy.Upstream, len(pool))

	// Of equally free members the server takes the first, so a random order spreads the requests.
	for _, i := range rand.Perm(len(pool)) { //nolint:gosec // The order is no secret.
		key := h.key + "/" + replacerOf(r).ReplaceAll(pool[i].Dial, "")
		if u.byKey[key] == nil {
			u.keys = append(u.keys, key)
			u.byKey[key] = pool[i]
		}
	}

	if len(u.keys) == 0 {
		return errNoUpstream
	}
	return v.take(h, r)
}

// noteFailure records that the request has failed at its upstream, unless the caller is to blame.
func (v *visit) noteFailure(h *hold) {
	if v.ctx.Err() == nil && !v.body().isBroken() {
		h.upstreams.failed[h.upstream] = time.Now()
		h.usage.failures.add(h.upstream, v.connected.Load())
	}
}

func (h *hold) isUp(key string) bool {
	return h.upstreams.byKey[key].Available() && !h.usage.failures.isPaused(key, strings.TrimPrefix(key, h.key+"/"))
}

// hasAlternative reports whether another upstream than the request's is up. An answer never pauses the
// last one, because it may concern only that request.
func (h *hold) hasAlternative() bool {
	return slices.ContainsFunc(h.upstreams.keys, func(key string) bool { return key != h.upstream && h.isUp(key) })
}

// isUsable reports whether the request may go to an upstream now. It avoids one at which it has just
// failed if another is up, but not for long, because those behind it in the queue could use it.
func (h *hold) isUsable(key string) bool {
	isFresh := func(key string) bool { return time.Since(h.upstreams.failed[key]) >= minPause && h.isUp(key) }
	return isFresh(key) || h.isUp(key) && !slices.ContainsFunc(h.upstreams.keys, isFresh)
}

func (h *hold) usableUpstreams() []string {
	return slices.DeleteFunc(slices.Clone(h.upstreams.keys), func(key string) bool { return !h.isUsable(key) })
}

// upstreamChoices returns the values that hold.upstream may get.
func (h *hold) upstreamChoices() []string {
	switch {
	case h.upstreams == nil:
		return []string{""}
	case h.lock != nil:
		return []string{h.lock.Key()}
	}
	return h.usableUpstreams()
}

// acquireUpstream sends one acquire. It names the upstreams that are down too, so that proxies which
// disagree about their health still share one queue.
func (h *hold) acquireUpstream(ctx context.Context, options []client.LockOption) (*client.Lock, error) {
	limits := client.WithMemberLimits(func(key string) int {
		if h.isUsable(key) {
			return h.limiter.Limit
		}
		return 0
	})

	lock, err := h.client.client.AcquireAny(ctx, h.upstreams.keys, append(options, limits)...)
	if errors.Is(err, client.ErrTooFewMembers) {
		return nil, errNoUpstream
	}
	return lock, err
}

// queueForUpstream waits for a free upstream. While all are down it waits outside the queue, because
// other proxies may still reach them.
func (h *hold) queueForUpstream(ctx context.Context, deadline time.Time) (*client.Lock, error) {
	for {
		lock, err := h.queue(ctx, deadline)
		if !errors.Is(err, errNoUpstream) || time.Until(deadline) <= 0 {
			return lock, err
		}

		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(min(healthInterval, time.Until(deadline))):
		}
	}
}
