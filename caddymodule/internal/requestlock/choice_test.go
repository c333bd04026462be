package requestlock

import (
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

// A retry that declines a free upstream keeps it from all the requests behind it.
func TestRetryOfABadRequestHoldsUpTheQueueOnlyBriefly(t *testing.T) {
	handler := &reverseproxy.Handler{LoadBalancing: &reverseproxy.LoadBalancing{Retries: 1}}
	p, then := &Proxy{handler: handler, judge: make(outlier.Judge)}, time.Now().Add(-avoidTime)
	for _, addr := range []string{"a", "b", "a"} { // Its caller has sent it twice.
		p.judge.Record(then, outlier.Attempt{Addr: addr, Began: then, Result: outlier.Failed, HadSlot: true}, []string{"a", "b"})
	}

	retry := &choice{proxy: p, last: &attempt{choice: &choice{proxy: p}, addr: "a"}, made: then}
	if retry.avoids("a") {
		t.Error("the retry still avoids an upstream that is in the pool")
	}
}
