package requestlock

import (
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

func TestLastRetryIsNotSpentOnAnUpstreamThatHasFailedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		failures, retries int
		ago               time.Duration
		want              bool
	}{
		"once":                     {1, 1, 0, false},
		"twice":                    {2, 1, 0, true},
		"three times":              {3, 1, 0, true},
		"twice, long ago":          {2, 1, time.Minute, false},
		"twice, with retries left": {2, 2, 0, false},
		"with all its pool":        {4, 1, 0, false},
	} {
		handler := &reverseproxy.Handler{LoadBalancing: &reverseproxy.LoadBalancing{Retries: c.retries}}
		p, then := &Proxy{handler: handler, judge: make(outlier.Judge)}, time.Now().Add(-c.ago)
		for range c.failures {
			p.judge.Record(then, outlier.Attempt{Addr: "a", Began: then, Result: outlier.Failed, HadSlot: true}, []string{"a"})
		}

		first := &choice{proxy: p}
		retry := &choice{proxy: p, last: &attempt{choice: first, addr: "a"}, made: then.Add(-avoidTime)}
		if first.avoids("a") {
			t.Errorf("failed %s: a new request avoids the upstream", name)
		}
		if got := retry.avoids("a"); got != c.want {
			t.Errorf("failed %s: the retry avoids the upstream: %t, want %t", name, got, c.want)
		}
	}
}
