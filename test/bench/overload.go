package main

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	// Callers are three times the slots and at least minCallers, so that some always wait.
	callersPerSlot, minCallers = 3, 24
	// overloadSlices is the length of a turn in slices, because one answer can take a whole slice.
	overloadSlices = 15
	overloadBody   = `{"model": "m", "messages": [{"role": "user", "content": "Hi"}]}`
)

// An overloadRow is one way to put the directive lock in front of the back ends.
type overloadRow struct {
	name        string
	proxies     int
	perUpstream bool
	// roundTrip is added to the way to the lock server. Without it, a single proxy is its own lock server.
	roundTrip time.Duration
}

// overload measures how busy one proxy keeps a back end.
func (s *suite) overload() {
	const ms = time.Millisecond
	s.compareWithHAProxy("one back end with four slots, answers of 50 to 150 ms",
		startBackEnds(1, 4, 50*ms, 130*ms, 100*ms, 70*ms, 150*ms),
		overloadRow{name: "one proxy, `limit 4`", proxies: 1})
}

// proxies measures how several proxies spread requests over the free back ends.
func (s *suite) proxies() {
	const ms = time.Millisecond
	s.compareWithHAProxy("four back ends with one slot, answers of 20 to 400 ms",
		startBackEnds(4, 1, 20*ms, 400*ms, 50*ms, 30*ms, 200*ms, 40*ms, 100*ms),
		overloadRow{name: "three proxies, `per_upstream`", proxies: 3, perUpstream: true})
}

// distant measures a large limit, whose handovers overlap, also with a distant lock server.
func (s *suite) distant() {
	s.compareWithHAProxy("one back end with 64 slots, answers of 0.5 s",
		startBackEnds(1, 64, 500*time.Millisecond),
		overloadRow{name: "one proxy, `limit 64`", proxies: 1},
		overloadRow{name: "one proxy, distant server", proxies: 1, roundTrip: distantRoundTrip},
		overloadRow{name: "three proxies, distant server", proxies: 3, roundTrip: distantRoundTrip},
		overloadRow{name: "three proxies, distant server, `per_upstream`", proxies: 3, perUpstream: true, roundTrip: distantRoundTrip})
}

// proxyFor returns the proxy of a row, and starts its lock server. before selects the program of -against for both.
func (s *suite) proxyFor(row overloadRow, b *backEnds, before bool) (setup, error) {
	options, policy := fmt.Sprint("limit ", b.limit), ""
	if row.perUpstream {
		options, policy = options+"\nper_upstream", "lb_policy lock"
	}

	if row.proxies > 1 || row.roundTrip > 0 {
		locks, err := s.start(setup{product: caddylock, before: before})
		if err != nil {
			return setup{}, err
		}
		addr, err := locks.addrWithDelay(row.roundTrip)
		if err != nil {
			return setup{}, err
		}
		options += "\nservers " + addr
	}

	proxy := site(row.name, fmt.Sprintf("lock gpu {\n%s\n}\nreverse_proxy %s {\n%s\n}", options, strings.Join(b.addrs(), " "), policy))
	proxy.before = before
	return proxy, nil
}

// compareWithHAProxy lets the rows and HAProxy take turns in front of the same back ends.
func (s *suite) compareWithHAProxy(heading string, b *backEnds, rows ...overloadRow) {
	defer b.close()
	var entrants []*entrant
	for _, row := range rows {
		entrants = append(entrants, s.enterSides(lockServer(row.name), func(u setup) *entrant {
			return s.overloadEntrant(u.name, row.proxies, b, func() (setup, error) { return s.proxyFor(row, b, u.before) })
		}))
	}
	peer := haproxyFor(b)
	theirs := s.overloadEntrant(peer.name, 1, b, func() (setup, error) { return peer, nil })
	entrants = slices.Insert(entrants, 1, theirs)
	s.alternate(heading, entrants...)

	t := s.table("Back ends under overload", "", "requests per second", "ratio to HAProxy", string(busyPct), string(overLimit))
	t.heading(heading)
	for _, e := range entrants {
		if !e.measured() {
			continue
		}
		excess := 0.0
		for _, result := range e.samples {
			excess += result[overLimit]
		}
		toPeer := ""
		if e != theirs {
			toPeer = ratioOf(e, theirs, perSecond).String()
		}
		t.add(e.name, short(e.median(perSecond)), toPeer, short(e.median(busyPct)), short(excess))
		if e != theirs && excess > 0 {
			s.fail(e.name, heading, fmt.Errorf("%.0f requests went to a back end at its limit", excess))
		}
	}
}

// overloadEntrant spreads the callers evenly over several copies of a proxy.
func (s *suite) overloadEntrant(name string, copies int, b *backEnds, prepare func() (setup, error)) *entrant {
	return &entrant{name: name, rounds: s.fewRounds(), open: func() (turn, error) {
		proxy, err := prepare()
		if err != nil {
			return nil, err
		}

		var conns []*conn
		for range copies {
			v, err := s.start(proxy)
			if err != nil {
				return nil, err
			}
			for range max(minCallers, callersPerSlot*b.slots()) / copies {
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
