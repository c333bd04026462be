package session_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// giveUpRace is one round in which a client gives up connection 1 while it has requests in flight
// there.
type giveUpRace struct {
	tb       testing.TB
	host     *hosttest.Host
	id, key  string
	old, new *nodetest.Caller
}

func newGiveUpRace(h *hosttest.Host, round int) *giveUpRace {
	r := &giveUpRace{
		tb: h.TB, host: h, id: fmt.Sprintf("racer-%016d", round), key: fmt.Sprintf("key-%d", round),
		old: h.Connect(), new: h.Connect(),
	}
	r.old.Call("H " + r.id + " 1")
	r.new.Call("H " + r.id + " 2")
	return r
}

// run sends lines on the old connection while the new one gives it up. It discards the replies on
// the old connection.
func (r *giveUpRace) run(lines ...string) {
	var sending sync.WaitGroup
	sending.Go(func() { _, _ = r.old.Conn.Write([]byte(strings.Join(lines, "\n") + "\n")) })
	sending.Go(func() {
		buf := make([]byte, 1<<10)
		for {
			if _, err := r.old.Conn.Read(buf); err != nil {
				return
			}
		}
	})
	r.new.Expect("X 1", "X 1")
	defer sending.Wait()
	defer r.old.HangUp()
	first := r.new.Call("Q " + r.key)
	for range 3 {
		if again := r.new.Call("Q " + r.key); holding(again) != holding(first) {
			r.tb.Errorf("%s changed after X was answered: %q, then %q", r.key, first, again)
		}
	}
}

// holding returns the holder and the waiter count of a Q reply, without the remaining lease.
func holding(q string) string {
	fields := strings.Fields(q)
	if len(fields) != 5 {
		return q
	}
	return "holder " + fields[1] + ", waiters " + fields[3]
}

func TestAcquireIsGrantedBeforeGiveUpOrNever(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	for i := range hosttest.RaceRounds() {
		r := newGiveUpRace(h, i)
		r.run("A#1 30 0 "+r.key, "P", "P")
		before := strings.Fields(r.new.Call("Q " + r.key))[1]
		token := nodetest.TokenOf(t, r.new.Call("A#1 30 try "+r.key))
		if before != "0" && token != before {
			t.Errorf("round %d: the lock had token %s, but the resent acquire got %s", i, before, token)
		}
		r.new.Expect("C#2 1 "+r.key, "C#2 1 "+r.key)
		r.new.Expect("Q "+r.key, "Q 0 0 0 "+r.key)
	}
	h.Check()
}

func TestWaiterIsNotGrantedAfterGiveUp(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	holder := h.Connect()
	for i := range hosttest.RaceRounds() {
		r := newGiveUpRace(h, i)
		token := holder.Acquire("30", r.key)
		r.run("A#1 30 0 "+r.key, "A 30 0 "+r.key, "A#2 30 0 "+r.key)
		holder.Expect("R "+token+" "+r.key, "R "+token+" "+r.key)
		if got := r.new.Call("Q " + r.key); !strings.HasPrefix(got, "Q 0 ") {
			t.Errorf("round %d: got %q, want no holder", i, got)
		}
		r.new.Call("C#8 1 " + r.key)
		r.new.Call("C#9 2 " + r.key)
		r.new.Expect("Q "+r.key, "Q 0 0 0 "+r.key)
	}
	h.Check()
}

func TestReleaseIsAppliedBeforeGiveUpOrNever(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	for i := range hosttest.RaceRounds() {
		r := newGiveUpRace(h, i)
		token := r.new.Acquire("30", r.key)
		r.run("P", "R "+token+" "+r.key, "K "+token+" 1 "+r.key)
	}
	h.Check()
}

func TestHelloIsServedBeforeGiveUpOrNever(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	for i := range hosttest.RaceRounds() {
		id, key := fmt.Sprintf("racer-%016d", i), fmt.Sprintf("key-%d", i)
		late, now := h.Connect(), h.Connect()
		now.Call("H " + id + " 2")
		var sending sync.WaitGroup
		sending.Go(func() { _, _ = late.Conn.Write([]byte("H " + id + " 3\nA#1 30 0 " + key + "\n")) })
		now.Expect("X 3", "X 3")
		first := now.Call("Q " + key)
		late.HangUp()
		sending.Wait()
		if again := now.Call("Q " + key); holding(again) != holding(first) {
			t.Errorf("round %d: changed after X was answered: %q, then %q", i, first, again)
		}
	}
}
