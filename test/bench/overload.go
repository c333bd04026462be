package main

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	// overloadCallers is six times the slots, so that callers always wait.
	overloadCallers = 24
	// overloadSlices is the length of a turn in slices, because one answer can take a whole slice.
	overloadSlices = 15
	overloadBody   = `{"model": "m", "messages": [{"role": "user", "content": "Hi"}]}`
)

// An overloadCase is one comparison of the directive lock with HAProxy.
type overloadCase struct {
	// heading describes the back ends, and name the proxies.
	heading, name string
	backEnds      func() *backEnds
	proxies       int
	// directives returns the body of each proxy's site.
	directives func(upstreams string) string
}

// overload measures how busy one proxy keeps a back end.
func (s *suite) overload() {
	const ms = time.Millisecond
	s.compareWithHAProxy(overloadCase{
		heading:    "one back end with four slots, answers of 50 to 150 ms",
		name:       "one proxy, `limit 4`",
		backEnds:   func() *backEnds { return startBackEnds(1, 4, 50*ms, 130*ms, 100*ms, 70*ms, 150*ms) },
		proxies:    1,
		directives: func(upstreams string) string { return "lock gpu {\nlimit 4\n}\nreverse_proxy " + upstreams },
	})
}

// fleet measures how several proxies spread requests over the free back ends.
func (s *suite) fleet() {
	const (
		ms         = time.Millisecond
		directives = "lock gpu {\nper_upstream\nservers %s\n}\nreverse_proxy %s {\nlb_policy lock\n}"
	)
	locks, err := s.start(lockServer(""))
	if err != nil {
		s.fail("the lock server", "fleet", err)
		return
	}
	s.compareWithHAProxy(overloadCase{
		heading:    "four back ends with one slot, answers of 20 to 400 ms",
		name:       "three proxies, `per_upstream`",
		backEnds:   func() *backEnds { return startBackEnds(4, 1, 20*ms, 400*ms, 50*ms, 30*ms, 200*ms, 40*ms, 100*ms) },
		proxies:    3,
		directives: func(upstreams string) string { return fmt.Sprintf(directives, locks.addrs[0], upstreams) },
	})
}

func (s *suite) compareWithHAProxy(c overloadCase) {
	ourBackEnds, theirBackEnds := c.backEnds(), c.backEnds()
	defer ourBackEnds.close()
	defer theirBackEnds.close()

	ours := s.overloadEntrant(site(c.name, c.directives(strings.Join(ourBackEnds.addrs(), " "))), c.proxies, ourBackEnds)
	theirs := s.overloadEntrant(haproxyBefore(theirBackEnds), 1, theirBackEnds)
	s.alternate(c.heading, ours, theirs)

	t := s.table("Back ends under overload", "", "requests per second", "ratio to HAProxy", string(busyPct), string(overLimit))
	t.heading(c.heading)
	for _, e := range []*entrant{ours, theirs} {
		if !e.measured() {
			continue
		}
		excess := 0.0
		for _, result := range e.samples {
			excess += result[overLimit]
		}
		rate := boldIf(e.median(perSecond) > ours.median(perSecond), short(e.median(perSecond)))
		t.add(e.name, rate, short(ratio(e, theirs, perSecond)), short(e.median(busyPct)), short(excess))
		if e == ours && excess > 0 {
			s.fail(e.name, c.heading, fmt.Errorf("%.0f requests went to a back end at its limit", excess))
		}
	}
}

// overloadEntrant spreads the callers evenly over several copies of a proxy.
func (s *suite) overloadEntrant(proxy setup, copies int, b *backEnds) *entrant {
	return &entrant{name: proxy.name, rounds: s.fewRounds(), open: func() (turn, error) {
		var conns []*conn
		for range copies {
			v, err := s.start(proxy)
			if err != nil {
				return nil, err
			}
			for range overloadCallers / copies {
				c, err := v.dial(v.httpAddr())
				if err != nil {
					return nil, err
				}
				conns = append(conns, c)
			}
		}
		return func(*load.Histogram) (sample, error) { return s.overloadTurn(conns, b) }, nil
	}}
}

// overloadTurn sends a fixed number of requests. Each caller sends its next when it has an answer.
func (s *suite) overloadTurn(conns []*conn, b *backEnds) (sample, error) {
	var left atomic.Int64
	left.Store(int64(max(len(conns), b.capacity(overloadSlices*s.slice))))

	var callers sync.WaitGroup
	errs := make([]error, len(conns))
	for i, c := range conns {
		callers.Go(func() {
			for errs[i] == nil && s.ctx.Err() == nil && left.Add(-1) >= 0 {
				_, _, errs[i] = c.askHTTP(http.MethodPost, "/", overloadBody, http.StatusOK)
			}
		})
	}
	callers.Wait()

	if err := cmp.Or(s.ctx.Err(), cmp.Or(errs...)); err != nil {
		return nil, err
	}
	return b.takeSample(), nil
}
