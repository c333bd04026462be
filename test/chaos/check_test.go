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
)

// held is a tenure of a key that was held between two moments, of a lease without end.
func held(token uint64, from, to instant) *tenure {
	return &tenure{
		key: "k", token: token, outcome: released, lease: time.Hour, deadline: time.Hour,
		asked: from - 1, answered: from, since: from, believed: to, leaving: to, gone: to + 1,
	}
}

// wants holds what a checker says against whether something is wrong.
func wants(t *testing.T, what, said string, wrong bool) {
	t.Helper()
	if (said != "") != wrong {
		t.Errorf("%s: it says %q", what, said)
	}
}

func TestMutexIsHeldByOneAtATime(t *testing.T) {
	t.Parallel()
	expires := func(at instant) *tenure {
		gone := held(1, 10, 20)
		gone.outcome, gone.deadline = lost, at
		return gone
	}
	unknown := held(1, 10, 20)
	unknown.outcome = left
	for what, c := range map[string]struct {
		history []*tenure
		wrong   bool
	}{
		"one after the other":                        {[]*tenure{held(1, 10, 20), held(2, 30, 40)}, false},
		"two at once":                                {[]*tenure{held(1, 10, 20), held(2, 15, 40)}, true},
		"tokens that shrink":                         {[]*tenure{held(2, 10, 20), held(1, 30, 40)}, true},
		"a grant after the lease":                    {[]*tenure{expires(15), held(2, 16, 40)}, false},
		"a grant within the lease":                   {[]*tenure{expires(25), held(2, 22, 40)}, true},
		"a grant after a release without an answer":  {[]*tenure{unknown, held(2, 21, 40)}, false},
		"a grant before a release without an answer": {[]*tenure{unknown, held(2, 19, 40)}, true},
	} {
		wants(t, what, checkMutex(c.history), c.wrong)
	}
}

func TestTokensGrowInTheOrderOfTime(t *testing.T) {
	t.Parallel()
	at := func(token uint64, asked, answered instant) *tenure {
		return &tenure{token: token, asked: asked, answered: answered}
	}
	wants(t, "in order", checkOrder([]*tenure{at(1, 10, 20), at(2, 30, 40)}, 0), false)
	wants(t, "at the same time", checkOrder([]*tenure{at(2, 10, 20), at(1, 15, 40)}, 0), false)
	wants(t, "out of order", checkOrder([]*tenure{at(2, 10, 20), at(1, 30, 40)}, 0), true)
	reigns := []*tenure{at(1<<27, 10, 20), at(1, 30, 40)}
	wants(t, "beside another active node", checkTokens(twoActives, 50, reigns), false)
	wants(t, "after a partition", checkTokens(twoActives, 25, reigns), true)
	wants(t, "after a crash", checkTokens(losesGrants, 50, reigns), true)
}

func TestTokensAreIssuedOnce(t *testing.T) {
	t.Parallel()
	all := make(tokens)
	wants(t, "two tokens", all.check([]*tenure{held(1, 10, 20), held(2, 30, 40)}), false)
	wants(t, "one of them again", all.check([]*tenure{held(2, 50, 60)}), true)
}

func TestHoldersThatOverlapAreFound(t *testing.T) {
	t.Parallel()
	history := []*tenure{held(1, 10, 20), held(2, 20, 30), held(3, 28, 40)}
	if found := overlaps(history); len(found) != 1 || found[0].lasted != 2 {
		t.Errorf("it finds %v", found)
	}
	wants(t, "without a fault", newFindings().checkOverlaps(harmless, 100, history), true)
	wants(t, "during a partition", newFindings().checkOverlaps(twoActives, 100, history), false)
	wants(t, "after a partition", newFindings().checkOverlaps(twoActives, 5, history), true)
	late := []*tenure{held(1, 10, time.Minute), held(2, 20, time.Minute)}
	wants(t, "long after a partition", newFindings().checkOverlaps(twoActives, 15, late), true)
}

func TestLostLocksAreFound(t *testing.T) {
	t.Parallel()
	gone := held(1, 10, 20)
	gone.outcome = lost
	wants(t, "without a fault", newFindings().checkLosses(harmless, []*tenure{gone}), true)
	wants(t, "after a crash", newFindings().checkLosses(losesGrants, []*tenure{gone}), false)
	gone.overruns = true
	wants(t, "on purpose", newFindings().checkLosses(harmless, []*tenure{gone}), false)
}

func TestAReleaseThatGoesOnIsNotLost(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if unanswered(ended, errors.Join(context.Canceled, client.ErrUnavailable)) {
		t.Error("one whose context has ended counts as lost")
	}
	if !unanswered(t.Context(), client.ErrUnavailable) {
		t.Error("one that no server took does not count as lost")
	}
}

func TestLostUpdatesAreFound(t *testing.T) {
	t.Parallel()
	c := new(callers)
	c.update("k", 2)
	c.update("k", 1)
	wants(t, "guarded updates", c.checkUpdates(), false)
	c.resources.Store("k", &resource{value: 1, written: 2})
	wants(t, "an update that is lost", c.checkUpdates(), true)
}

// talk is a connection whose lines are noted at the moments that a test sets.
type talk struct {
	*conn
	at *instant
}

func (t talk) says(at instant, r wire.Request) {
	*t.at = at
	t.request(&r)
}

func (t talk) hears(at instant, r wire.Reply) {
	*t.at = at
	t.reply(&r)
}

func talks() (all *lines, first, second talk) {
	at := new(instant)
	all = newLines(func() instant { return *at })
	return all, talk{all.observe(nil, 1, 1).(*conn), at}, talk{all.observe(nil, 2, 2).(*conn), at}
}

func TestWaitersThatAreOvertakenAreFound(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		known instant // when the first is known to be in the queue
		again bool    // the first asks again
		first uint64  // its token
		wrong bool
	}{
		"in order":                     {known: 20, first: 1},
		"overtaken":                    {known: 20, first: 9, wrong: true},
		"perhaps at the same time":     {known: 40, first: 9},
		"overtaken while it moved":     {known: 20, first: 9, again: true},
		"another reign for the second": {known: 20, first: 1 << 30},
	} {
		all, a, b := talks()
		a.says(10, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		a.says(11, wire.Request{Op: wire.OpQuery, Tag: 2, Key: []byte("k")})
		if c.known < 30 {
			a.hears(c.known, wire.Reply{Kind: wire.KindQueried, Tag: 2})
		}
		b.says(30, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		if c.known >= 30 {
			a.hears(c.known, wire.Reply{Kind: wire.KindQueried, Tag: 2})
		}
		if c.again {
			a.says(45, wire.Request{Op: wire.OpAcquire, Tag: 1, Key: []byte("k")})
		}
		b.hears(50, wire.Reply{Kind: wire.KindGranted, Tag: 1, Token: 5})
		a.hears(60, wire.Reply{Kind: wire.KindGranted, Tag: 1, Token: c.first})
		wrong, _ := all.checkFIFO()
		wants(t, what, wrong, c.wrong)
	}
}

func TestRenewalsAfterTheEndAreFound(t *testing.T) {
	t.Parallel()
	all, a, _ := talks()
	ended := []*tenure{held(7, 10, 20)}
	keep := wire.Request{Op: wire.OpKeep, Tag: 1, Token: 7, Key: []byte("k")}
	a.says(15, keep)
	a.says(22, keep)
	wants(t, "one that was on its way", all.checkRenewals(ended), false)
	a.says(23, keep)
	wants(t, "one more", all.checkRenewals(ended), true)
}

// In a partition a lock can be renewed on one side and end on the other.
func TestALeaseEndsWhereItIsNotRenewed(t *testing.T) {
	t.Parallel()
	all, granter, other := talks()
	const token = 1<<26 | 7
	lock := held(token, 10, 100)
	lock.lease, lock.deadline = 20, 120
	for i, c := range []struct {
		node talk
		end  instant
	}{{granter, 40}, {other, 40}, {granter, 80}} {
		at := instant(20 * (i + 1))
		c.node.says(at, wire.Request{Op: wire.OpKeep, Tag: 5, Token: token, Key: []byte("k")})
		c.node.hears(at+5, wire.Reply{Kind: wire.KindKept, Tag: 5, Token: token, Key: []byte("k")})
		if end := all.endAtGranter(lock); end != c.end {
			t.Errorf("after renewal %d it can end at %d, want %d", i+1, end, c.end)
		}
	}
}

func TestProcessesThatGrowAreFound(t *testing.T) {
	t.Parallel()
	first := usage{10, 20, 1 << 20}
	if err := first.checkAgainst(first); err != nil {
		t.Error(err)
	}
	for _, grown := range []usage{{100, 20, 1 << 20}, {10, 200, 1 << 20}, {10, 20, 1 << 30}} {
		if err := grown.checkAgainst(first); err == nil || !strings.Contains(err.Error(), "at first") {
			t.Errorf("%+v is no more than %+v: %v", grown, first, err)
		}
	}
}

// TestSeedsMeanTheSamePlan: a round can be run again.
func TestSeedsMeanTheSamePlan(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		if a, b := newPlan(seed, faults).String(), newPlan(seed, faults).String(); a != b {
			t.Fatalf("it is\n%s\nand then\n%s", a, b)
		}
	}
}
