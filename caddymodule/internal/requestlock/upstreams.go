package requestlock

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/client"
)

const (
	// healthInterval is how often a request looks for an upstream while all are down.
	healthInterval = 250 * time.Millisecond
	// avoidTime is how long a retry avoids the upstream at which its request has failed.
	avoidTime = time.Second
)

var (
	errNoUpstream = errors.New("all upstreams are down")
	errTwoPools   = errors.New("two lock directives with per_upstream match the request; give them matchers that exclude each other")
)

// upstreams is the state of a hold whose slot belongs to one upstream of a reverse_proxy. The keys of
// the upstreams form a pool, of which the request takes any free member.
type upstreams struct {
	// request is the one that reverse_proxy has passed to its policy.
	request *http.Request
	keys    []string
	byKey   map[string]*reverseproxy.Upstream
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

// serveUpstreams calls next, in which a reverse_proxy calls [Proxy.Select] for each attempt.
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
	}
	return err
}

// Select waits for a free upstream of the pool, and locks it for the request. A request that has passed
// no limiter with [Settings.PerUpstream] gets the least busy one. p is nil in a policy that was not provisioned.
func (p *Proxy) Select(pool reverseproxy.UpstreamPool, r *http.Request, w http.ResponseWriter) *reverseproxy.Upstream {
	if p == nil {
		return reverseproxy.LeastConnSelection{}.Select(pool, r, w)
	}
	v := visitOf(r)
	if v == nil || v.upstreamHold() == nil {
		return p.selectWithoutLock(pool, r, w)
	}

	h := v.upstreamHold()
	u := h.upstreams
	if h.running && v.attempt.mustNotRepeat() { // The back end has died, so the transport's own retry could not dial.
		v.response.abort(errNoAnswer)
		return noUpstream()
	}
	if h.running { // This is a retry, which may wait as long as the first attempt.
		v.noteFailure(h)
		if !v.attempt.hasConnected() {
			h.change(h.addClaim) // It is still this request's turn.
		}
		h.release()
		h.hadPlace = true
		h.mayWaitFor = h.waited + h.limiter.Wait
	} else {
		u.first.Header = r.Header
	}

	v.releasePrevious()
	h.change(func() { h.proxy = p })
	u.request = r
	err := v.takeUpstream(h, pool, r)
	if h.shortenKey(r, err) {
		err = v.takeUpstream(h, pool, r)
	}
	u.err = v.decide(h, r, err)
	if errors.Is(u.err, errReloaded) {
		h.change(h.addClaim) // It may have noticed the reload before requeueWaiters ran.
	} else {
		h.leaveQueue()
	}
	if u.err != nil {
		return noUpstream()
	}

	v.attempt.begin(p, r)
	setFencing(&u.first, h.lock)
	setFencing(r, h.lock)
	return u.byKey[h.upstream]
}

// connectedKey is the context key of whether a request without a slot has had a connection to a back end.
type connectedKey struct{}

// selectWithoutLock places a request that takes no slot. r is reverse_proxy's own copy, which all attempts share.
func (p *Proxy) selectWithoutLock(pool reverseproxy.UpstreamPool, r *http.Request, w http.ResponseWriter) *reverseproxy.Upstream {
	connected, isRetry := r.Context().Value(connectedKey{}).(*atomic.Bool)
	switch {
	case !p.defaultRetries:
	case !isRetry:
		connected = new(atomic.Bool)
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
		setContext(r, httptrace.WithClientTrace(context.WithValue(r.Context(), connectedKey{}, connected), trace))
	case connected.Load():
		return noUpstream()
	}
	return reverseproxy.LeastConnSelection{}.Select(p.well(pool), r, w)
}

// noUpstream returns an invalid address, which ends the request. A policy cannot return an error, and
// reverse_proxy retries after nil.
func noUpstream() *reverseproxy.Upstream { return &reverseproxy.Upstream{Dial: "refused:by-lock"} }

func (v *visit) takeUpstream(h *hold, pool reverseproxy.UpstreamPool, r *http.Request) error {
	h.setUpstreams(pool)
	switch {
	case len(pool) == 0:
		return errNoUpstream
	case len(h.ticket.pending) > 0, h.mayWait() && h.earlierClaim() != nil:
		return v.wait(h, r)
	}
	return v.take(h, r)
}

func (h *hold) keyOf(upstream *reverseproxy.Upstream) string {
	return h.key + "/" + replacerOf(h.upstreams.request).ReplaceAll(upstream.Dial, "")
}

func (h *hold) addressOf(key string) string { return strings.TrimPrefix(key, h.key+"/") }

func (h *hold) setUpstreams(pool reverseproxy.UpstreamPool) {
	u := h.upstreams
	u.keys = nil
	u.byKey = make(map[string]*reverseproxy.Upstream, len(pool))

	// A random order spreads the requests wherever the first of equally free members is taken.
	for _, i := range rand.Perm(len(pool)) { //nolint:gosec // The order is no secret.
		if key := h.keyOf(pool[i]); u.byKey[key] == nil {
			u.keys = append(u.keys, key)
			u.byKey[key] = pool[i]
		}
	}
}

// refreshUpstreams asks a source of dynamic upstreams again. The list stays if that fails.
func (h *hold) refreshUpstreams() {
	source := h.proxy.handler.DynamicUpstreams
	if source == nil {
		return
	}
	found, err := source.GetUpstreams(h.upstreams.request)
	if err != nil {
		return
	}

	pool := make(reverseproxy.UpstreamPool, len(found))
	for i, upstream := range found {
		// Only reverse_proxy can attach its counts to an upstream, so a new one has none for this request.
		pool[i] = cmp.Or(h.upstreams.byKey[h.keyOf(upstream)], &reverseproxy.Upstream{Dial: upstream.Dial, Host: new(reverseproxy.Host)})
	}
	h.setUpstreams(pool)
}

// noteFailure records that the request has failed at its upstream, unless the caller is to blame.
func (v *visit) noteFailure(h *hold) {
	if v.ctx.Err() != nil || v.body().isBroken() {
		return
	}
	h.upstreams.failed[h.upstream] = time.Now()
	if !v.attempt.hasConnected() {
		h.usage.unreachable.add(h.addressOf(h.upstream))
	}
}

// usableUpstreams returns the keys of the upstreams to which the request may go now. It avoids one at which it
// has just failed if another is up, but not for long, because those behind it in the queue could use it.
func (h *hold) usableUpstreams() []string {
	u := h.upstreams
	var reachable reverseproxy.UpstreamPool
	keys := make(map[*reverseproxy.Upstream]string, len(u.keys))
	for _, key := range u.keys {
		if !h.usage.unreachable.has(h.addressOf(key)) {
			reachable = append(reachable, u.byKey[key])
			keys[u.byKey[key]] = key
		}
	}

	var fresh, avoided []string
	for _, upstream := range h.proxy.well(reachable) {
		switch key := keys[upstream]; {
		case upstream.Full():
		case time.Since(u.failed[key]) < avoidTime:
			avoided = append(avoided, key)
		default:
			fresh = append(fresh, key)
		}
	}
	if len(fresh) == 0 {
		return avoided
	}
	return fresh
}

// upstreamLimits returns the limit of each usable upstream.
func (h *hold) upstreamLimits() map[string]int {
	limits := make(map[string]int)
	for _, key := range h.usableUpstreams() {
		limits[key] = h.limiter.Limit
	}
	return limits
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

// acquireUpstream sends one acquire, and calls current before each attempt. It names the upstreams that are
// down too, so that proxies which disagree about their health still share one queue.
func (c *sharedClient) acquireUpstream(ctx context.Context, keys []string, current func() map[string]int, options []client.LockOption) (*client.Lock, error) {
	var limits map[string]int
	limitOf := func(key string) int {
		if key == keys[0] {
			limits = current()
		}
		return limits[key]
	}

	lock, err := c.client.AcquireAny(ctx, keys, append(options, client.WithMemberLimits(limitOf))...)
	if errors.Is(err, client.ErrTooFewMembers) {
		return nil, errNoUpstream
	}
	return lock, err
}
