package lockapi

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
)

// enterDoubt replaces the node with one that grants nothing for d.
func (s *server) enterDoubt(d time.Duration) {
	s.node = testnode.Start(s, testnode.InDoubt(d))
	s.handler = s.newHandler()
}

func TestAcquireWaitsForADoubtThatEndsWithinItsWait(t *testing.T) {
	for _, c := range []struct {
		doubt  time.Duration
		line   string
		status int
	}{
		{time.Minute, "POST /k?wait=2m", 200},
		{time.Minute, "POST /k?wait=forever", 200},
		{time.Minute, "POST /?any=a&any=b&wait=2m", 200},
		{10 * time.Minute, "POST /k?wait=1h", 200},
		{time.Minute, "POST /k", 503},
		{time.Minute, "POST /k?wait=50s", 503},
		{2 * time.Minute, "POST /k?wait=forever", 503},
		{time.Minute, "PATCH /k?token=1&lease=1s", 503},
	} {
		t.Run(fmt.Sprint(c.doubt, " ", c.line), func(t *testing.T) {
			run(t, nil, func(s *server) {
				s.enterDoubt(c.doubt)
				began := time.Now()
				s.want(c.status, c.line)
				want := map[int]time.Duration{200: c.doubt, 503: patience}[c.status]
				if took := time.Since(began); took < want || took > want+2*time.Second {
					s.Errorf("the answer took %s, want %s", took, want)
				}
			})
		})
	}
}

func TestWaitersForADoubtCauseASteadyLoad(t *testing.T) {
	run(t, nil, func(s *server) {
		const waiters, span = 1000, 5 * time.Second
		s.enterDoubt(4 * span)
		var dials atomic.Int64
		s.handler.Dial = func(ctx context.Context, caller replication.Caller) (net.Conn, error) {
			dials.Add(1)
			return s.node.DialActive(ctx, caller)
		}
		var all sync.WaitGroup
		for i := range waiters {
			all.Go(func() { s.want(200, fmt.Sprint("POST /k", i, "?wait=1m&lease=1s")) })
		}
		for range 3 {
			time.Sleep(span)
			if got := dials.Swap(0); got > 3*waiters {
				s.Errorf("got %d attempts in %s, want at most 3 for each waiter", got, span)
			}
		}
		all.Wait()
	})
}
