//go:build linux

package chaos

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/workload"
)

// held returns an attempt that held its key between two instants, with a very long lease.
func held(token uint64, from, to instant) *attempt {
	return &attempt{
		key: "k", token: token, outcome: released, lease: time.Hour, deadline: time.Hour,
		acquireStart: from - 1, acquireEnd: from, heldFrom: from, heldUntil: to, releaseStart: to, releaseEnd: to + 1,
	}
}

// wantViolation checks that a checker returned an error if and only if want is true.
func wantViolation(t *testing.T, name string, err error, want bool) {
	t.Helper()
	if (err != nil) != want {
		t.Errorf("%s: got %v, want a violation: %t", name, err, want)
	}
}

func TestCheckMutex(t *testing.T) {
	t.Parallel()
	expires := func(at instant) *attempt {
		lock := held(1, 10, 20)
		lock.outcome, lock.deadline = lost, at
		return lock
	}
	unknown := held(1, 10, 20)
	unknown.outcome = unconfirmed
	for name, c := range map[string]struct {
		history   []*attempt
		violation bool
	}{
		"one after the other":                        {[]*attempt{held(1, 10, 20), held(2, 30, 40)}, false},
		"two at once":                                {[]*attempt{held(1, 10, 20), held(2, 15, 40)}, true},
		"tokens that shrink":                         {[]*attempt{held(2, 10, 20), held(1, 30, 40)}, true},
		"a grant after the lease":                    {[]*attempt{expires(15), held(2, 16, 40)}, false},
		"a grant within the lease":                   {[]*attempt{expires(25), held(2, 22, 40)}, true},
		"a grant after a release without an answer":  {[]*attempt{unknown, held(2, 21, 40)}, false},
		"a grant before a release without an answer": {[]*attempt{unknown, held(2, 19, 40)}, true},
	} {
		wantViolation(t, name, checkHolders(c.history), c.violation)
	}
}

// sideBySide returns attempts with these limits that arrive one by one and leave together.
func sideBySide(limits ...limit) (history []*attempt) {
	for i, l := range limits {
		a := held(uint64(1+i), instant(10+10*i), 1000)
		a.limit = l
		history = append(history, a)
	}
	return history
}

func TestCheckLimits(t *testing.T) {
	t.Parallel()
	firstLeaves := func(o outcome, limits ...limit) []*attempt {
		history := sideBySide(limits...)
		history[0] = held(1, 10, 25)
		history[0].limit, history[0].outcome = limits[0], o
		return history
	}
	for name, c := range map[string]struct {
		history   []*attempt
		violation bool
	}{
		"readers":                           {sideBySide(unlimited, unlimited, unlimited), false},
		"a writer beside a reader":          {sideBySide(unlimited, exclusive), true},
		"a reader beside a writer":          {sideBySide(exclusive, unlimited), true},
		"a full semaphore":                  {sideBySide(3, 3, 3), false},
		"one too many":                      {sideBySide(3, 3, 3, 3), true},
		"a raised limit":                    {sideBySide(2, 5, 5), true},
		"a lowered limit":                   {sideBySide(5, 5, 2), true},
		"the smaller limit has left":        {firstLeaves(released, 2, 5, 5, 5), false},
		"a release frees one place":         {firstLeaves(released, 2, 2, 2, 2), true},
		"a release without an answer":       {firstLeaves(unconfirmed, 2, 2, 2), false},
		"a writer after one of two readers": {firstLeaves(released, unlimited, unlimited, exclusive), true},
	} {
		wantViolation(t, name, checkHolders(c.history), c.violation)
		wantViolation(t, name+", by overlaps", newFindings().checkOverlaps(harmless, 0, c.history), c.violation)
	}
}

func TestCheckNoPlaceLeaked(t *testing.T) {
	t.Parallel()
	for left, violation := range map[time.Duration]bool{0: false, shortLease: false, defaultLease / 2: true} {
		query := func(_ context.Context, key string) (client.Status, error) {
			return client.Status{Key: key, Left: left}, nil
		}
		wantViolation(t, left.String(), checkNoPlaceLeaked(1, query), violation)
	}
}

func TestCheckLossWhileAcquiring(t *testing.T) {
	t.Parallel()
	c := &callers{traffic: newTraffic(nil)}
	c.lostWhileAcquiring.Add(1)
	wantViolation(t, "without a fault", c.check(harmless, 0, nil, newFindings()), true)
	wantViolation(t, "after a crash", c.check(losesGrants, 0, nil, newFindings()), false)
}

func TestCheckTokenOrder(t *testing.T) {
	t.Parallel()
	at := func(token uint64, acquireStart, acquireEnd instant) *attempt {
		return &attempt{token: token, acquireStart: acquireStart, acquireEnd: acquireEnd}
	}
	wantViolation(t, "in order", checkOrder([]*attempt{at(1, 10, 20), at(2, 30, 40)}, 0), false)
	wantViolation(t, "at the same time", checkOrder([]*attempt{at(2, 10, 20), at(1, 15, 40)}, 0), false)
	wantViolation(t, "out of order", checkOrder([]*attempt{at(2, 10, 20), at(1, 30, 40)}, 0), true)
	terms := []*attempt{at(1<<27, 10, 20), at(1, 30, 40)}
	wantViolation(t, "beside another active node", checkTokens(twoActives, 50, terms), false)
	wantViolation(t, "after a partition", checkTokens(twoActives, 25, terms), true)
	wantViolation(t, "after a crash", checkTokens(losesGrants, 50, terms), true)
}

func TestCheckUnique(t *testing.T) {
	t.Parallel()
	all := make(workload.Tokens)
	wantViolation(t, "two tokens", checkUnique(all, []*attempt{held(1, 10, 20), held(2, 30, 40)}), false)
	wantViolation(t, "one of them again", checkUnique(all, []*attempt{held(2, 50, 60)}), true)
}

func TestCheckOverlaps(t *testing.T) {
	t.Parallel()
	history := []*attempt{held(1, 10, 20), held(2, 20, 30), held(3, 28, 40)}
	if found := overlaps(history); len(found) != 1 || found[0].duration != 2 {
		t.Errorf("got overlaps %v, want one of 2ns", found)
	}
	wantViolation(t, "without a fault", newFindings().checkOverlaps(harmless, 100, history), true)
	wantViolation(t, "during a partition", newFindings().checkOverlaps(twoActives, 100, history), false)
	wantViolation(t, "after a partition", newFindings().checkOverlaps(twoActives, 5, history), true)
	late := []*attempt{held(1, 10, time.Minute), held(2, 20, time.Minute)}
	wantViolation(t, "long after a partition", newFindings().checkOverlaps(twoActives, 15, late), true)
}

func TestCheckLosses(t *testing.T) {
	t.Parallel()
	lock := held(1, 10, 20)
	lock.outcome = lost
	wantViolation(t, "without a fault", newFindings().checkLosses(harmless, []*attempt{lock}), true)
	wantViolation(t, "after a crash", newFindings().checkLosses(losesGrants, []*attempt{lock}), false)
	lock.overruns = true
	wantViolation(t, "on purpose", newFindings().checkLosses(harmless, []*attempt{lock}), false)
}

func TestBackgroundReleaseIsNotLost(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if unanswered(ended, errors.Join(context.Canceled, client.ErrUnavailable)) {
		t.Error("a release whose context has ended counts as lost")
	}
	if !unanswered(t.Context(), client.ErrUnavailable) {
		t.Error("a release that reached no server does not count as lost")
	}
}

func TestCheckUpdates(t *testing.T) {
	t.Parallel()
	c := new(callers)
	c.use(held(2, 10, 20), 0)
	c.use(held(1, 10, 20), 0)
	wantViolation(t, "guarded updates", c.checkUpdates(), false)
	c.resources.Store("k", &workload.Counter{Value: 1, Writes: 2})
	wantViolation(t, "an update that is lost", c.checkUpdates(), true)
	c.resources.Store("k", &workload.Counter{TornReads: 1})
	wantViolation(t, "an update under a reader", c.checkUpdates(), true)
}

// fakeConn feeds lines to the recorder at instants that the test chooses.
type fakeConn struct {
	*conn
	at *instant
}

func (t fakeConn) send(at instant, r wire.Request) {
	*t.at = at
	t.request(&r, at)
}

func (t fakeConn) receive(at instant, r wire.Reply) {
	*t.at = at
	t.reply(&r)
}

func newFakeConns() (all *traffic, first, second fakeConn) {
	at := new(instant)
	all = newTraffic(func() instant { return *at })
	return all, fakeConn{all.observe(nil, 1, 1).(*conn), at}, fakeConn{all.observe(nil, 2, 2).(*conn), at}
}

func TestCheckFIFO(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		known     instant // when the first waiter is known to be queued
		again     bool    // whether it resends its acquire
		first     uint64  // its token
		violation bool
	}{
		"in order":                     {known: 20, first: 1},
		"overtaken":                    {known: 20, first: 9, violation: true},
		"perhaps at the same time":     {known: 40, first: 9},
		"overtaken while reconnecting": {known: 20, first: 9, again: true},
		"different generations":        {known: 20, first: 1 << 30},
	} {
		all, a, b := newFakeConns()
		a.send(10, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		a.send(11, wire.Request{Op: wire.OpQuery, Tag: 2, Key: []byte("k")})
		if c.known < 30 {
			a.receive(c.known, wire.Reply{Kind: wire.KindQueried, Tag: 2})
		}
		b.send(30, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		if c.known >= 30 {
			a.receive(c.known, wire.Reply{Kind: wire.KindQueried, Tag: 2})
		}
		if c.again {
			a.send(45, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		}
		b.receive(50, wire.Reply{Kind: wire.KindGranted, Tag: 1, Token: 5})
		a.receive(60, wire.Reply{Kind: wire.KindGranted, Tag: 1, Token: c.first})
		_, err := all.checkFIFO()
		wantViolation(t, name, err, c.violation)
	}
}

func TestCheckRenewals(t *testing.T) {
	t.Parallel()
	all, a, b := newFakeConns()
	ended := []*attempt{held(7, 10, 20)}
	keep := wire.Request{Op: wire.OpKeep, Tag: 1, Token: 7, Key: []byte("k")}
	a.send(15, keep)
	a.send(22, keep)
	wantViolation(t, "one renewal in flight", all.checkRenewals(ended), false)
	b.send(23, keep)
	wantViolation(t, "another attempt on another connection", all.checkRenewals(ended), false)
	a.send(23, keep)
	wantViolation(t, "one more", all.checkRenewals(ended), true)
}

// In a partition a lock can be renewed on one side and end on the other.
func TestOnlyRenewalsAtTheGranterExtendItsLease(t *testing.T) {
	t.Parallel()
	all, granter, other := newFakeConns()
	const token = 1<<26 | 7
	lock := held(token, 10, 100)
	lock.lease, lock.deadline = 20, 120
	for i, c := range []struct {
		node fakeConn
		end  instant
	}{{granter, 40}, {other, 40}, {granter, 80}} {
		at := instant(20 * (i + 1))
		c.node.send(at, wire.Request{Op: wire.OpKeep, Tag: 5, Token: token, Key: []byte("k")})
		c.node.receive(at+5, wire.Reply{Kind: wire.KindKept, Tag: 5, Token: token, Key: []byte("k")})
		if end := all.endAtGranter(lock); end != c.end {
			t.Errorf("after renewal %d: got lease end %d, want %d", i+1, end, c.end)
		}
	}
}

func TestProcessGrowthIsDetected(t *testing.T) {
	t.Parallel()
	first := usage{10, 20, 1 << 20}
	if err := first.checkAgainst(first); err != nil {
		t.Error(err)
	}
	for _, grown := range []usage{{100, 20, 1 << 20}, {10, 200, 1 << 20}, {10, 20, 1 << 30}} {
		if err := grown.checkAgainst(first); err == nil || !strings.Contains(err.Error(), "at first") {
			t.Errorf("%+v against %+v: got %v, want an error", grown, first, err)
		}
	}
}

// A round can be replayed from its seed.
func TestPlanIsDeterministic(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		if a, b := newPlan(seed, faults, false).String(), newPlan(seed, faults, false).String(); a != b {
			t.Fatalf("one seed gave two plans:\n%s\n%s", a, b)
		}
	}
}
