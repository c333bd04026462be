package lockcore

import (
	"slices"
	"testing"
	"time"
)

// counter issues the tokens after last.
type counter struct{ last uint64 }

func (c *counter) Next() uint64 {
	c.last++
	return c.last
}

// bound is a Quota of one table that can be read.
type bound struct{ max, used int }

func (b *bound) Take() bool {
	if b.used >= b.max {
		return false
	}
	b.used++
	return true
}

func (b *bound) Force() { b.used++ }

func (b *bound) Return() {
	if b.used == 0 {
		panic("a quota is returned that was not taken")
	}
	b.used--
}

// ledger is an Account of one table that can be read.
type ledger struct{ maxKeys, maxWaiters, keys, waiters, extra int }

func (a *ledger) TakeKey(extra int, _ bool) bool {
	if a.keys >= a.maxKeys {
		return false
	}
	a.ForceKey(extra)
	return true
}

func (a *ledger) ForceKey(extra int) {
	a.keys++
	a.extra += extra
}

func (a *ledger) ReturnKey(extra int) {
	a.keys--
	a.extra -= extra
	a.check()
}

func (a *ledger) TakeWaiter() bool {
	if a.waiters >= a.maxWaiters {
		return false
	}
	a.waiters++
	return true
}

func (a *ledger) ForceWaiter() { a.waiters++ }

func (a *ledger) ReturnWaiter() {
	a.waiters--
	a.check()
}

func (a *ledger) check() {
	if a.keys < 0 || a.waiters < 0 || a.extra < 0 {
		panic("an account is given back what was not taken")
	}
}

// line is a connection. Its owner is who speaks there.
type line struct {
	name  string
	owner *Owner
}

// dial makes a connection of a client, which has its name as its identity; the client "" gives
// no name.
func dial(client, name string) *line {
	return &line{name: name, owner: &Owner{Client: client, Identity: client, Addr: name}}
}

func (l *line) acquire(key string, tag uint64, lease, wait time.Duration) *Acquire {
	return &Acquire{Conn: l, Owner: l.owner, Tag: tag, Lease: lease, Wait: wait, Key: []byte(key)}
}

func (l *line) release(key string, token uint64) *Release {
	return &Release{Conn: l, Token: token, Key: []byte(key)}
}

func (l *line) cancel(key string, target uint64) *Cancel {
	return &Cancel{Conn: l, Owner: l.owner, Target: target, Key: []byte(key)}
}

// roomy are limits that no test reaches by accident.
var roomy = Limits{MaxWaiters: 1 << 20, Grace: 5 * time.Second}

func check(tb testing.TB, t interface{ Check() error }) {
	tb.Helper()
	if err := t.Check(); err != nil {
		tb.Fatal(err)
	}
}

// expect fails unless the effects are of these kinds, in this order.
func expect(tb testing.TB, effects []Effect, kinds ...Kind) {
	tb.Helper()
	same := len(effects) == len(kinds)
	for i := 0; same && i < len(kinds); i++ {
		same = effects[i].Kind == kinds[i]
	}
	if !same {
		tb.Fatalf("got effects %+v, want kinds %v", effects, slices.Clone(kinds))
	}
}

// numbered returns the i-th of many keys, all 16 bytes long.
func numbered(i int) []byte {
	key := []byte("key/000000000000")
	for at := len(key) - 1; i > 0; at-- {
		key[at] = byte('0' + i%10)
		i /= 10
	}
	return key
}

// scaled returns a count of rounds or items: a tenth of it with -short, because mutation
// testing runs this package hundreds of times.
func scaled[N int | uint64](count N) N {
	if testing.Short() {
		return count / 10
	}
	return count
}
