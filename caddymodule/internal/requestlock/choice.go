package requestlock

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

// avoidTime is how long a retry waits for an upstream that it has not tried. It is short, because the requests
// behind it could use the others.
const avoidTime = time.Second

// longAvoidTime replaces avoidTime at an upstream that has failed the request twice. With few lb_retries, a lone
// request would otherwise use up its tries there before the ejection.
const longAvoidTime = 8 * time.Second

// choice has the upstreams among which one request chooses. It never changes, so any goroutine may read it.
type choice struct {
	proxy *Proxy
	// limiter is nil for a request that takes no slot. The key of an upstream is prefix and its address.
	limiter *Limiter
	prefix  string
	addrs   []string
	byAddr  map[string]*reverseproxy.Upstream
	// last is the attempt that had just failed when the choice was made, or nil.
	last *attempt
	made time.Time
}

// among returns a copy of the choice with these upstreams.
func (c *choice) among(pool reverseproxy.UpstreamPool, r *http.Request) *choice {
	next := *c
	next.addrs = nil
	next.byAddr = make(map[string]*reverseproxy.Upstream, len(pool))

	// A random order spreads the requests wherever the first of equally free members is taken.
	for _, i := range rand.Perm(len(pool)) { //nolint:gosec // The order is no secret.
		if addr := addressOf(pool[i], r); next.byAddr[addr] == nil {
			next.addrs = append(next.addrs, addr)
			next.byAddr[addr] = pool[i]
		}
	}
	return &next
}

func addressOf(u *reverseproxy.Upstream, r *http.Request) string {
	return replacerOf(r).ReplaceAll(u.Dial, "")
}

func (c *choice) takesSlot() bool { return c.limiter != nil }

func (c *choice) isDynamic() bool { return c.proxy.handler.DynamicUpstreams != nil }

// hasAddressesOf reports whether both choices have the same addresses, in any order.
func (c *choice) hasAddressesOf(other *choice) bool {
	isMissing := func(addr string) bool { return c.byAddr[addr] == nil }
	return len(c.addrs) == len(other.addrs) && !slices.ContainsFunc(other.addrs, isMissing)
}

// resembles reports whether both choices probably have the same source of upstreams.
func (c *choice) resembles(other *choice) bool {
	return c.proxy == other.proxy || c.hasAddressesOf(other)
}

// refreshed asks a source of dynamic upstreams again. The list stays if that fails.
func (c *choice) refreshed(r *http.Request) *choice {
	if !c.isDynamic() {
		return c
	}
	found, err := c.proxy.handler.DynamicUpstreams.GetUpstreams(r)
	if err != nil {
		return c
	}

	pool := make(reverseproxy.UpstreamPool, len(found))
	for i, u := range found {
		pool[i] = c.byAddr[addressOf(u, r)]
		if pool[i] == nil { // Only reverse_proxy can attach its counts, so a new upstream has none for this request.
			pool[i] = &reverseproxy.Upstream{Dial: u.Dial, Host: new(reverseproxy.Host)}
		}
	}
	return c.among(pool, r)
}

func (c *choice) keysOf(addrs []string) []string {
	keys := make([]string, len(addrs))
	for i, addr := range addrs {
		keys[i] = c.prefix + addr
	}
	return keys
}

func (c *choice) addressIn(key string) string { return strings.TrimPrefix(key, c.prefix) }

// healthy returns the addresses that pass the checks that the user wrote.
func (c *choice) healthy() []string {
	return slices.DeleteFunc(slices.Clone(c.addrs), func(addr string) bool { return !c.byAddr[addr].Healthy() })
}

// avoids reports whether the request would rather wait for another upstream of pool.
func (c *choice) avoids(addr string, pool []string) bool {
	switch tries := c.triesAt(addr); {
	case tries == 0:
		return false
	case tries == 1, c.hasTriedAll(pool):
		return time.Since(c.made) < avoidTime
	}
	return time.Since(c.made) < longAvoidTime
}

// hasTriedAll reports whether the request has failed at all of pool, and so is probably the cause itself.
func (c *choice) hasTriedAll(pool []string) bool {
	return !slices.ContainsFunc(pool, func(addr string) bool { return c.triesAt(addr) == 0 })
}

func (c *choice) triesAt(addr string) (count int) {
	for a := c.last; a != nil; a = a.choice.last {
		if a.addr == addr {
			count++
		}
	}
	return count
}

// usable returns the keys of the upstreams to which the request may go now. It can call a circuit breaker of
// another module, so the caller holds no mutex.
func (c *choice) usable() []string { return c.bestOf(c.proxy.admit(c.healthy(), c.takesSlot())) }

// bestOf returns the keys of the addresses that have room. Those that the request avoids are the last resort.
func (c *choice) bestOf(addrs []string) []string {
	var preferred, avoided []string
	for _, addr := range addrs {
		switch {
		case c.byAddr[addr].Full():
		case c.avoids(addr, addrs):
			avoided = append(avoided, addr)
		default:
			preferred = append(preferred, addr)
		}
	}
	if len(preferred) == 0 {
		return c.keysOf(avoided)
	}
	return c.keysOf(preferred)
}

// limits returns the limit of each usable upstream, by its key.
func (c *choice) limits() map[string]int {
	limits := make(map[string]int)
	for _, key := range c.usable() {
		limits[key] = c.limiter.Limit
	}
	return limits
}

// suits reports whether the request can use an upstream that was granted for another request of its proxy.
// They agree about health, so it need not ask.
func (c *choice) suits(key string) bool {
	addr := c.addressIn(key)
	return c.byAddr[addr] != nil && !c.avoids(addr, c.addrs)
}
