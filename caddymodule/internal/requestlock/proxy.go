package requestlock

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

// minRetries is the least default of lb_retries, which is otherwise the number of upstreams.
const minRetries = 2

// caddyTryInterval is Caddy's own default of lb_try_interval.
const caddyTryInterval = caddy.Duration(250 * time.Millisecond)

// Proxy is a reverse_proxy whose upstreams are chosen by their locks.
type Proxy struct {
	handler *reverseproxy.Handler
	// limiter is the directive that the proxy follows.
	limiter *Limiter
	// defaultRetries reports whether the configuration says nothing about retries.
	defaultRetries bool
	// readTimeout is the transport's read_timeout if a request that outlasts it must not be sent again, or else 0.
	readTimeout time.Duration

	mu sync.Mutex
	// judge hears of the requests with a slot, and keeps all requests from an upstream. judgeWithoutSlot hears of
	// the others, and keeps only those away. Their results say little about the work, because a broken upstream
	// often still serves /health, and a healthy one may fail /metrics.
	judge, judgeWithoutSlot outlier.Judge
}

// NewProxy sets the defaults of a reverse_proxy that is being provisioned. It relies on Caddy provisioning the
// policy after the transport, and before the retries and the routes of handle_response.
func NewProxy(ctx caddy.Context, handler *reverseproxy.Handler) (*Proxy, error) {
	l := lastPerUpstream.Load()
	if l == nil || l.config != ctx.Done() {
		return nil, errors.New("lb_policy lock needs a lock directive with per_upstream before it; add one to the site")
	}

	p := &Proxy{handler: handler, limiter: l, judge: make(outlier.Judge), judgeWithoutSlot: make(outlier.Judge)}
	p.setRetries()
	p.stopResendsAfterTimeouts()
	if _, passive := p.checks(); passive.FailDuration == 0 {
		passive.MaxFails = math.MaxInt // Caddy's count then has only the failures of other sites.
	}
	for i := range handler.HandleResponse {
		routes := &handler.HandleResponse[i].Routes
		*routes = slices.Insert(*routes, 0, caddyhttp.Route{Handlers: []caddyhttp.MiddlewareHandler{answerReporter{}}})
	}

	l.usage.mu.Lock()
	l.proxies = append(l.proxies, p)
	earlier := l.usage.proxiesBefore(l)
	l.usage.mu.Unlock()
	if len(earlier) == 0 { // The reload may have changed the pool's key or servers.
		eachUsage(func(u *usage) { earlier = append(earlier, u.proxiesBefore(l)...) })
	}
	for _, old := range earlier {
		p.inheritHealth(old)
	}
	return p, nil
}

// proxiesBefore returns the proxies that were configured before the reload that made l. The caller holds mu.
func (u *usage) proxiesBefore(l *Limiter) (earlier []*Proxy) {
	for _, other := range u.limiters {
		if other.config != l.config {
			earlier = append(earlier, other.proxies...)
		}
	}
	return earlier
}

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
