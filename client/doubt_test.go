package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// inDoubtUntil is the hook of a node that grants nothing before end.
func inDoubtUntil(end time.Time) hook {
	return func(_ *session, r *wire.Request) action {
		left := time.Until(end)
		if r.Op != wire.OpAcquire || left <= 0 {
			return action{}
		}
		return action{reply: fmt.Sprintf("E#%d+doubt=%.3f A not-ready %s", r.Tag, left.Seconds(), r.Key)}
	}
}

func TestAcquireWaitsForADoubtThatEndsWithinItsLimits(t *testing.T) {
	t.Parallel()
	const never = 1000 * 24 * time.Hour
	for name, c := range map[string]struct {
		doubt, wait, deadline time.Duration
		options               []client.Option
		granted               bool
	}{
		"a power cut":           {doubt: time.Minute, wait: never, deadline: never, granted: true},
		"a longer doubt":        {doubt: 2 * time.Minute, wait: never, deadline: never},
		"within the wait":       {doubt: 2 * time.Minute, wait: time.Hour, deadline: never, granted: true},
		"beyond the wait":       {doubt: time.Minute, wait: 50 * time.Second, deadline: never},
		"within the deadline":   {doubt: 2 * time.Minute, wait: never, deadline: time.Hour, granted: true},
		"beyond the deadline":   {doubt: time.Minute, wait: never, deadline: 50 * time.Second},
		"the program's own 5 s": {doubt: time.Minute, wait: time.Hour, deadline: never, options: []client.Option{client.WithUnavailableAfter(5 * time.Second)}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				began := time.Now()
				fx.intercept(nodeA, inDoubtUntil(began.Add(c.doubt)))
				lock, err := fx.client([]string{nodeA}, c.options...).Acquire(fx.timeout(c.deadline), "k", client.WithWait(c.wait))

				want := client.DefaultUnavailableAfter
				if !c.granted {
					checkIs(t, err, client.ErrUnavailable)
				} else if err != nil {
					t.Fatal(err)
				} else {
					want = c.doubt
					fx.release(lock)
				}
				checkEqual(t, "duration", time.Since(began).Truncate(time.Second), want)
			})
		})
	}
}
