package requestlock

import (
	"cmp"
	"net"
	"slices"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

// Caddy's own defaults of health_interval and health_timeout.
const (
	caddyHealthInterval = caddy.Duration(30 * time.Second)
	caddyHealthTimeout  = caddy.Duration(5 * time.Second)
)

// admit returns the addresses that the judges let have a request.
func (p *Proxy) admit(pool []string, takesSlot bool) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	admitted, toProbe := p.judge.Admit(now, pool)
	for _, addr := range toProbe {
		go p.probe(addr)
	}

	if !takesSlot {
		admitted, _ = p.judgeWithoutSlot.Admit(now, admitted)
	}
	return admitted
}

// probe tells the judge if an upstream accepts connections again. A request that tried instead would use up
// its lb_retries while a back end restarts, or sit out a dial timeout.
func (p *Proxy) probe(addr string) {
	target, err := caddy.ParseNetworkAddress(addr)
	if err != nil {
		return
	}
	conn, err := net.DialTimeout(target.Network, target.JoinHostPort(0), outlier.ProbeInterval) // #nosec G704 -- reverse_proxy has dialled the same upstream
	if err != nil {
		return
	}
	_ = conn.Close()

	for _, each := range append(p.siblings(), p) {
		each.mu.Lock()
		each.judge.Reconnect(time.Now(), addr)
		each.mu.Unlock()
	}
}

// siblings returns the other proxies with the same key in this configuration. They share the results of all
// attempts, or requests on every route would pay for one restart or one broken back end.
func (p *Proxy) siblings() (others []*Proxy) {
	u := p.limiter.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, l := range u.limiters {
		if l.config == p.limiter.config {
			others = append(others, l.proxies...)
		}
	}
	return slices.DeleteFunc(others, func(other *Proxy) bool { return other == p })
}

// report tells a judge the result of an attempt, unless it has one, and logs what follows.
func (a *attempt) report(result outlier.Result) {
	if a.reported.Swap(true) {
		return
	}
	p, hadSlot := a.choice.proxy, a.choice.takesSlot()
	if result == outlier.Unreachable && !hadSlot {
		// A try cannot wait for a probe, so it must not pay for a restart that only a monitor has met.
		result = outlier.Failed
	}

	ended, pool := outlier.Attempt{Addr: a.addr, Began: a.began, Result: result}, a.choice.healthy()
	verdict := p.record(ended, hadSlot, pool)
	for _, other := range p.siblings() {
		other.record(ended, hadSlot, pool)
	}

	upstream := zap.String("upstream", a.addr)
	switch {
	case verdict.Returned:
		logger().Info("a back end has returned to its pool", zap.String("event", "upstream-returned"), upstream)
	case verdict.Unreachable:
		logger().Warn("a back end is out of its pool, because a connection failed; check that it runs, and its address and TLS",
			zap.String("event", "upstream-unreachable"), upstream)
	case verdict.Ejection > 0 && !hadSlot:
		logger().Info("requests without a slot avoid a back end, because they keep failing there",
			zap.String("event", "upstream-avoided"), upstream, zap.Duration("for", verdict.Ejection))
	case verdict.Ejection > 0:
		logger().Warn("a back end is out of its pool, because its requests keep failing; look at its log",
			zap.String("event", "upstream-ejected"), upstream, zap.Duration("for", verdict.Ejection))
	}
}

// record passes an attempt at an upstream of pool to its judge.
func (p *Proxy) record(a outlier.Attempt, hadSlot bool, pool []string) outlier.Verdict {
	if _, passive := p.checks(); passive.FailDuration > 0 && a.Result == outlier.Failed {
		return outlier.Verdict{} // The user has written how many failures take a back end out.
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if hadSlot {
		return p.judge.Record(now, a, pool)
	}

	if a.Result == outlier.Succeeded {
		p.judge.Reconnect(now, a.Addr)
	}
	return p.judgeWithoutSlot.Record(now, a, pool)
}

// checks returns the health checks that the user wrote. Neither is nil.
func (p *Proxy) checks() (*reverseproxy.ActiveHealthChecks, *reverseproxy.PassiveHealthChecks) {
	all := cmp.Or(p.handler.HealthChecks, new(reverseproxy.HealthChecks))
	return cmp.Or(all.Active, new(reverseproxy.ActiveHealthChecks)), cmp.Or(all.Passive, new(reverseproxy.PassiveHealthChecks))
}

// inheritHealth takes over what an earlier configuration knows about the same pool. Caddy takes all upstreams for
// healthy after a reload, so those that its checks had rejected stay out until the new checks can have a verdict.
func (p *Proxy) inheritHealth(old *Proxy) {
	active, passive := p.checks()
	oldActive, _ := old.checks()
	if oldActive.URI != active.URI {
		return
	}

	old.mu.Lock()
	p.judge.Inherit(time.Now(), old.judge)
	p.judgeWithoutSlot.Inherit(time.Now(), old.judgeWithoutSlot)
	old.mu.Unlock()

	verdictTime := passive.FailDuration
	if active.IsEnabled() {
		repeats := caddy.Duration(max(0, active.Fails-1))
		verdictTime = repeats*cmp.Or(active.Interval, caddyHealthInterval) + cmp.Or(active.Timeout, caddyHealthTimeout)
	}
	for _, u := range old.handler.Upstreams {
		if !u.Healthy() {
			p.judge.Suspend(time.Now(), caddy.NewReplacer().ReplaceAll(u.Dial, ""), time.Duration(verdictTime))
		}
	}
}
