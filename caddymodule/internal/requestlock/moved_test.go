package requestlock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

func dynamicChoice(addr string) *choice {
	return &choice{
		proxy:   &Proxy{handler: &reverseproxy.Handler{DynamicUpstreams: new(reverseproxy.AUpstreams)}},
		limiter: new(Limiter),
		addrs:   []string{addr},
		byAddr:  map[string]*reverseproxy.Upstream{addr: {}},
	}
}

// queueBehindDead returns one waiting request for each address, in one queue.
func queueBehindDead(addrs ...string) (holds []*hold) {
	u, l := new(usage), new(line)
	for _, addr := range addrs {
		h := &hold{usage: u, line: l, upstreams: &upstreams{choice: dynamicChoice(addr)}}
		h.enqueue()
		holds = append(holds, h)
	}
	return holds
}

func TestReturnedUpstreamIdlesOnlyDuringTheLookupsOfEarlierWaiters(t *testing.T) {
	cases := map[string]struct {
		found              string
		lookup, left, want time.Duration
		wakesNext          bool
	}{
		"a new address":     {"new", time.Millisecond, time.Minute, time.Millisecond, true},
		"the same address":  {"old", time.Millisecond, time.Minute, 0, false},
		"a hanging lookup":  {"new", time.Hour, time.Minute, 500 * time.Millisecond, true},
		"a wait that ends":  {"new", time.Hour, 100 * time.Millisecond, 50 * time.Millisecond, true},
		"a wait that ended": {"new", time.Hour, 0, 0, true},
	}
	for name, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			holds := queueBehindDead("another route", "old", "old")
			earlier, finder, next := holds[0], holds[1], holds[2]
			go func() {
				select {
				case <-earlier.waiter.woken:
					began := time.Now()
					time.AfterFunc(c.lookup, func() {
						earlier.change(func() { earlier.enqueue().looked = began })
					})
				case <-t.Context().Done():
				}
			}()

			start := time.Now()
			finder.upstreams.choice = dynamicChoice(c.found)
			finder.shareNewAddresses(start.Add(c.left))
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: idled for %v, want %v", name, got, c.want)
			}
			if got := len(next.waiter.woken) > 0; got != c.wakesNext {
				t.Errorf("%s: woke the next waiter: %t, want %t", name, got, c.wakesNext)
			}
		})
	}
}
