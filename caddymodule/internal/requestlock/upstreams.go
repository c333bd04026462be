package requestlock

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/client"
)

// healthInterval is how often a request looks for an upstream while all are down.
const healthInterval = 250 * time.Millisecond

var (
	errNoUpstream = errors.New("all upstreams are down")
	errNoAnswer   = errors.New("the back end got the request and did not answer; it is not sent to another")
	errTwoPools   = errors.New("two lock directives with per_upstream match the request; give them matchers that exclude each other")
)

// upstreams is the state of a hold whose slot belongs to one upstream of a reverse_proxy. The keys of
// the upstreams form a pool, of which the request takes any free member.
type upstreams struct {
	// request is the one that reverse_proxy has passed to its policy. It and choice are nil until then.
	request *http.Request
	choice  *choice
	// first is the request of the first attempt. reverse_proxy may copy its header for every attempt.
	first http.Request
	// err is why the request got no upstream.
	err error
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
	switch {
	case errors.Is(h.upstreams.err, errNoAnswer):
		return caddyhttp.Error(http.StatusBadGateway, errNoAnswer)
	case h.upstreams.err != nil:
		return v.refuse(h, w, r, h.upstreams.err)
	case !h.running:
		h.outcome = "" // Another handler has answered.
	default:
		v.response.attempt.Load().reportEnd(r, err)
	}
	return err
}

// Select waits for a free upstream of the pool, and locks it for the request. A request that has passed
// no limiter with [Settings.PerUpstream] gets the least busy one. p is nil in a policy that was not provisioned.
func (p *Proxy) Select(pool reverseproxy.UpstreamPool, r *http.Request, w http.ResponseWriter) *reverseproxy.Upstream {
	if p == nil {
		return reverseproxy.LeastConnSelection{}.Select(pool, r, w)
	}
	c := &choice{proxy: p, last: attemptOf(r), made: time.Now()}
	v := visitOf(r)
	if v == nil || v.upstreamHold() == nil {
		return c.among(pool, r).selectWithoutLock(r, w)
	}

	h := v.upstreamHold()
	u := h.upstreams
	c.limiter, c.prefix = h.limiter, h.key+"/"
	c.last = v.response.attempt.Load() // In handle_response, it belongs to another reverse_proxy.
	u.request, u.choice = r, c.among(pool, r)
	if h.running {
		c.last.reportFailure(r)
		if p.mustNotRepeat(r) {
			u.err = errNoAnswer
			return noUpstream()
		}
		h.prepareRetry()
	} else {
		u.first.Header = r.Header
	}

	v.releasePrevious()
	err := v.takeUpstream(h, r)
	if h.shortenKey(r, err) {
		c.prefix = h.key + "/"
		u.choice = c.among(pool, r)
		err = v.takeUpstream(h, r)
	}
	u.err = v.decide(h, r, err)
	if errors.Is(u.err, errReloaded) {
		h.stepAside()
	} else {
		h.leaveQueue()
	}
	if u.err != nil {
		return noUpstream()
	}

	addr := u.choice.addressIn(h.upstream)
	v.response.attempt.Store(beginAttempt(u.choice, addr, r))
	setFencing(&u.first, h.lock)
	setFencing(r, h.lock)
	return u.choice.byAddr[addr]
}

// mustNotRepeat reports whether reverse_proxy retries a request that may have killed its back end. Go sends a GET
// again if a reused connection closes, so reverse_proxy sees only a failed dial.
func (p *Proxy) mustNotRepeat(r *http.Request) bool {
	last := attemptOf(r)
	return p.defaultRetries && last != nil && last.connected.Load()
}

// prepareRetry gives back the request's slot. It stays ahead of later waiters, and may wait as long as at first.
func (h *hold) prepareRetry() {
	h.hadPlace = true
	h.mayWaitFor = h.waited + h.limiter.Wait
	h.change(func() {
		if h.mayWait() && len(h.line.forUpstream) > 0 {
			h.enqueue()
		}
	})
	h.release()
}

// selectWithoutLock places a request that takes no slot.
func (c *choice) selectWithoutLock(r *http.Request, w http.ResponseWriter) *reverseproxy.Upstream {
	c.last.reportFailure(r)
	if c.proxy.mustNotRepeat(r) {
		return noUpstream()
	}

	addrs := c.usable() // The choice has no prefix.
	if len(addrs) == 0 || (c.last.wasNeverSent() && c.avoids(addrs[0], c.addrs)) {
		// An upstream that is out may be back, as in a rolling restart, and the request cannot wait for a probe.
		addrs = c.bestOf(c.healthy())
	}
	var pool reverseproxy.UpstreamPool
	for _, addr := range addrs {
		pool = append(pool, c.byAddr[addr])
	}
	upstream := reverseproxy.LeastConnSelection{}.Select(pool, r, w)
	if upstream == nil {
		return nil
	}

	next := beginAttempt(c, addressOf(upstream, r), r)
	if a := arrivalOf(r); a != nil {
		a.withoutSlot = next
	}
	return upstream
}

// noUpstream returns an invalid address, which ends the request. A policy cannot return an error, and
// reverse_proxy retries after nil.
//
// Reliance: reverse_proxy does not retry after an invalid address. See
// TestEachBackEndHasTheLimitAndAllShareOneQueue.
func noUpstream() *reverseproxy.Upstream { return &reverseproxy.Upstream{Dial: "refused:by-lock"} }

func (v *visit) takeUpstream(h *hold, r *http.Request) error {
	switch {
	case len(h.upstreams.choice.addrs) == 0:
		return errNoUpstream
	case h.mayWait() && h.mustQueue():
		return v.wait(h, r)
	}
	return v.take(h, r)
}

// upstreamChoices returns the values that hold.upstream may get.
func (h *hold) upstreamChoices() []string {
	switch {
	case h.upstreams == nil:
		return []string{""}
	case h.lock != nil:
		return []string{h.lock.Key()}
	}
	return h.upstreams.choice.usable()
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
