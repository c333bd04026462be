package requestlock

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2"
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

// queueBehindDead returns one waiting request for each address, in one queue. Each has a route of its own.
func queueBehindDead(addrs ...string) (holds []*hold) {
	u, l := new(usage), new(line)
	for _, addr := range addrs {
		h := &hold{limiter: new(Limiter), usage: u, line: l, upstreams: &upstreams{choice: dynamicChoice(addr)}}
		h.enqueue()
		holds = append(holds, h)
	}
	return holds
}

func TestReturnedUpstreamIdlesOnlyDuringTheLookupsOfEarlierWaiters(t *testing.T) {
	cases := map[string]struct {
		earlier, found     string
		lookup, left, want time.Duration
		wakesNext          bool
	}{
		"a new address":     {"old", "new", time.Millisecond, time.Minute, time.Millisecond, true},
		"the same address":  {"old", "old", time.Millisecond, time.Minute, 0, false},
		"another pool":      {"other", "new", time.Hour, time.Minute, 0, true},
		"a hanging lookup":  {"old", "new", time.Hour, time.Minute, 500 * time.Millisecond, true},
		"a wait that ends":  {"old", "new", time.Hour, 100 * time.Millisecond, 50 * time.Millisecond, true},
		"a wait that ended": {"old", "new", time.Hour, 0, 0, true},
	}
	for name, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			holds := queueBehindDead(c.earlier, "old", "old")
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

func TestWaiterWithoutUpstreamLooksAgainWhenItBecomesFirst(t *testing.T) {
	holds := queueBehindDead("old", "old")
	holds[0].leaveQueue()
	if len(holds[1].waiter.woken) == 0 {
		t.Error("the next waiter was not woken")
	}
}

type countedSource struct{ lookups int }

func (s *countedSource) GetUpstreams(*http.Request) ([]*reverseproxy.Upstream, error) {
	s.lookups++
	return nil, nil
}

func TestWaitThatHasEndedMakesNoFurtherLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, source := queueBehindDead("old")[0], new(countedSource)
		h.upstreams.choice.addrs = nil
		h.upstreams.choice.proxy.handler.DynamicUpstreams = source

		_, err := h.queueForUpstream(t.Context(), time.Now().Add(healthInterval*3/2))
		if !errors.Is(err, errNoUpstream) || source.lookups != 1 {
			t.Errorf("got %v after %d lookups, want %v after 1", err, source.lookups, errNoUpstream)
		}
	})
}

func TestWaitersOfOneRouteWakeOneAnotherAfterDifferentDNSAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holds := queueBehindDead("one", "two", "three")
		earlier, finder, next := holds[0], holds[1], holds[2]
		for _, h := range holds {
			h.waiter.choice.proxy = finder.waiter.choice.proxy
		}

		finder.upstreams.choice = dynamicChoice("new")
		finder.shareNewAddresses(time.Now().Add(time.Minute))
		if len(earlier.waiter.woken) == 0 {
			t.Error("the earlier waiter was not woken")
		}
		if len(next.waiter.woken) == 0 {
			t.Error("the next waiter was not woken")
		}
	})
}

type slowSource struct{ lookup time.Duration }

func (s slowSource) GetUpstreams(*http.Request) ([]*reverseproxy.Upstream, error) {
	time.Sleep(s.lookup)
	return []*reverseproxy.Upstream{{Dial: "new"}}, nil
}

func TestWaitThatEndsAsAnUpstreamReturnsDoesNotCallItBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := context.WithValue(t.Context(), caddy.ReplacerCtxKey, caddy.NewReplacer())
		h := queueBehindDead("old")[0]
		h.upstreams.request = new(http.Request).WithContext(ctx)
		h.upstreams.choice.addrs = nil
		h.upstreams.choice.proxy.handler.DynamicUpstreams = slowSource{lookup: healthInterval}

		_, err := h.queueForUpstream(ctx, time.Now().Add(healthInterval*3/2))
		if usable := h.upstreams.choice.usable(); !errors.Is(err, errNoUpstream) || len(usable) != 1 {
			t.Errorf("got %v with the upstreams %q, want %v with one", err, usable, errNoUpstream)
		}
	})
}
