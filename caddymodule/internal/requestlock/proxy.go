package requestlock

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

const (
	// minRetries is the least default of lb_retries, which is otherwise the number of upstreams.
	minRetries = 2
	// failDuration is the default of fail_duration, and minFails the fewest failures that then take an upstream out.
	failDuration = caddy.Duration(8 * time.Second)
	minFails     = 2
)

// Caddy's own defaults of lb_try_interval, health_interval and health_timeout.
const (
	caddyTryInterval    = caddy.Duration(250 * time.Millisecond)
	caddyHealthInterval = caddy.Duration(30 * time.Second)
	caddyHealthTimeout  = caddy.Duration(5 * time.Second)
)

// proxies is the set of the open Proxies, in all configurations.
var proxies sync.Map

// Proxy is a reverse_proxy whose upstreams are chosen by their locks. Caddy's health checks watch them.
type Proxy struct {
	handler *reverseproxy.Handler
	config  <-chan struct{}
	// defaultRetries and defaultChecks report whether the configuration says nothing about retries, and about
	// passive health checks.
	defaultRetries, defaultChecks bool
	// sickUntil has the upstreams that the previous configuration had rejected, by their Dial.
	sickUntil map[string]time.Time
}

// NewProxy sets the defaults of a reverse_proxy that is being provisioned. Pair it with Close.
func NewProxy(ctx caddy.Context, handler *reverseproxy.Handler) *Proxy {
	p := &Proxy{handler: handler, config: ctx.Done(), sickUntil: make(map[string]time.Time)}
	p.setRetries()
	p.setPassiveChecks()
	for other := range proxies.Range {
		if old := other.(*Proxy); old.config != p.config && old.activeChecks().URI == p.activeChecks().URI {
			p.inheritHealth(old)
		}
	}
	proxies.Store(p, nil)
	return p
}

// Close keeps later configurations from inheriting the health of the proxy's upstreams.
func (p *Proxy) Close() { proxies.Delete(p) }

func (p *Proxy) setRetries() {
	lb := p.handler.LoadBalancing
	p.defaultRetries = lb.Retries == 0 && lb.TryDuration == 0 && len(lb.RetryMatchRaw) == 0
	if p.defaultRetries {
		lb.RetryMatch = caddyhttp.MatcherSets{{neverSent{}}}
	}

	// The wait for a slot would use up lb_try_duration, so count the attempts that fit into it instead.
	if lb.TryDuration > 0 {
		lb.TryInterval = cmp.Or(lb.TryInterval, caddyTryInterval)
		lb.Retries = cmp.Or(lb.Retries, max(1, int(lb.TryDuration/lb.TryInterval)))
		lb.TryDuration = 0
	}
	lb.Retries = cmp.Or(lb.Retries, max(minRetries, len(p.handler.Upstreams)))
}

// setPassiveChecks makes Caddy count failures. An upstream that fails at once is always free, so it would
// otherwise turn the whole queue into errors.
func (p *Proxy) setPassiveChecks() {
	h := p.handler
	h.HealthChecks = cmp.Or(h.HealthChecks, new(reverseproxy.HealthChecks))
	h.HealthChecks.Passive = cmp.Or(h.HealthChecks.Passive, new(reverseproxy.PassiveHealthChecks))
	passive := h.HealthChecks.Passive
	p.defaultChecks = passive.FailDuration == 0
	if !p.defaultChecks {
		return
	}

	passive.FailDuration = failDuration
	passive.MaxFails = math.MaxInt // standsOut takes its place.
	if len(passive.UnhealthyStatus) == 0 {
		passive.UnhealthyStatus = []int{
			http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
		}
	}
}

func (p *Proxy) speaksH2C() bool {
	transport, ok := p.handler.Transport.(*reverseproxy.HTTPTransport)
	return ok && slices.Contains(transport.Versions, "h2c")
}

func (p *Proxy) activeChecks() *reverseproxy.ActiveHealthChecks {
	return cmp.Or(p.handler.HealthChecks.Active, new(reverseproxy.ActiveHealthChecks))
}

// inheritHealth keeps the sick upstreams of an earlier configuration out, because Caddy takes them all for
// healthy after a reload. That lasts until the new checks can have a verdict, or the failures have expired.
func (p *Proxy) inheritHealth(old *Proxy) {
	active := p.activeChecks()
	repeats := caddy.Duration(max(0, active.Fails-1))
	verdictTime := repeats*cmp.Or(active.Interval, caddyHealthInterval) + cmp.Or(active.Timeout, caddyHealthTimeout)

	well := old.well(old.handler.Upstreams)
	for _, u := range old.handler.Upstreams {
		switch {
		case slices.Contains(well, u):
		case u.Healthy() && time.Now().Before(old.sickUntil[u.Dial]):
			p.sickUntil[u.Dial] = old.sickUntil[u.Dial]
		case !u.Healthy() && active.IsEnabled():
			p.sickUntil[u.Dial] = time.Now().Add(time.Duration(verdictTime))
		default:
			p.sickUntil[u.Dial] = time.Now().Add(time.Duration(p.handler.HealthChecks.Passive.FailDuration))
		}
	}
}

// well returns the upstreams of a pool that may get requests.
func (p *Proxy) well(pool reverseproxy.UpstreamPool) (well reverseproxy.UpstreamPool) {
	var healthy reverseproxy.UpstreamPool
	var fails []int
	now := time.Now()
	for _, u := range pool {
		if u.Healthy() && !now.Before(p.sickUntil[u.Dial]) {
			healthy = append(healthy, u)
			fails = append(fails, u.Fails())
		}
	}

	for i, u := range healthy {
		if !p.defaultChecks || !standsOut(fails[i], fails) {
			well = append(well, u)
		}
	}
	return well
}

// standsOut reports whether an upstream has failed much more often than the others. all includes its own count.
//
// With a fixed number of failures, a few bad requests would take every upstream out. Those fail wherever they
// go, so the bar rises with the failures of the best upstream, which always stays. It also rises with the
// number of upstreams that would be out.
func standsOut(fails int, all []int) bool {
	if fails < minFails {
		return false
	}

	asBad := 0
	for _, other := range all {
		if other >= fails {
			asBad++
		}
	}
	return fails >= minFails*asBad*(slices.Min(all)+1)
}
