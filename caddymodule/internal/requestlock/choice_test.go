package requestlock

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

// A retry that declines a free upstream keeps it from all the requests behind it.
func TestRetryOfABadRequestHoldsUpTheQueueOnlyBriefly(t *testing.T) {
	handler := &reverseproxy.Handler{LoadBalancing: &reverseproxy.LoadBalancing{Retries: 1}}
	p, then := &Proxy{handler: handler, judge: make(outlier.Judge)}, time.Now().Add(-avoidTime)
	for _, addr := range []string{"a", "b", "a"} { // Its caller has sent it twice.
		p.judge.Record(then, outlier.Attempt{Addr: addr, Began: then, Result: outlier.Failed}, []string{"a", "b"})
	}

	retry := &choice{proxy: p, last: &attempt{choice: &choice{proxy: p}, addr: "a"}, made: then}
	if retry.avoids("a", retry.addrs) {
		t.Error("the retry still avoids an upstream that is in the pool")
	}
}

func TestRetryWaitsLongerForAnotherUpstreamAfterTwoFailuresAtOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		retry := new(choice)
		for _, addr := range []string{"a", "b", "a"} {
			retry = &choice{last: &attempt{choice: retry, addr: addr}, made: time.Now()}
		}
		retry.addrs = []string{"a", "b", "c"}

		time.Sleep(7 * time.Second)
		if !retry.avoids("a", retry.addrs) || retry.avoids("b", retry.addrs) {
			t.Errorf("avoids a: %t, b: %t; want only a", retry.avoids("a", retry.addrs), retry.avoids("b", retry.addrs))
		}
		time.Sleep(time.Second)
		if retry.avoids("a", retry.addrs) {
			t.Error("the retry still avoids a after 8 seconds")
		}
	})
}

func TestRetryThatHasFailedEverywhereHoldsUpTheQueueOnlyBriefly(t *testing.T) {
	retry := new(choice)
	for _, addr := range []string{"a", "b", "b"} {
		retry = &choice{last: &attempt{choice: retry, addr: addr}}
	}
	retry.addrs = []string{"a", "b", "down"}
	retry.byAddr = map[string]*reverseproxy.Upstream{"a": {}, "b": {}, "down": {}}
	retry.made = time.Now().Add(-avoidTime)

	up := []string{"a", "b"}
	if got := retry.bestOf(up); !slices.Equal(got, up) {
		t.Errorf("the retry may go to %v; want %v, because it has failed at both", got, up)
	}
}
