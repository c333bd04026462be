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

type fakeQuota struct{ max, used int }

func (b *fakeQuota) Take() bool {
	if b.used >= b.max {
		return false
	}
	b.used++
	return true
}

func (b *fakeQuota) Force() { b.used++ }

func (b *fakeQuota) Return() {
	if b.used == 0 {
		panic("Return without Take")
	}
	b.used--
}

type fakeAccount struct{ maxKeys, maxWaiters, keys, waiters, extra int }

func (a *fakeAccount) TakeKey(extra int, _ bool) bool {
	if a.keys >= a.maxKeys {
		return false
	}
	a.ForceKey(extra)
	return true
}

func (a *fakeAccount) AtKeyLimit() bool { return a.keys >= a.maxKeys }
func (a *fakeAccount) NoteRefusedKey()  {}

func (a *fakeAccount) ForceKey(extra int) {
	a.keys++
	a.extra += extra
}

func (a *fakeAccount) ReturnKey(extra int) {
	a.keys--
	a.extra -= extra
	a.check()
}

func (a *fakeAccount) TakeWaiter() bool {
	if a.waiters >= a.maxWaiters {
		return false
	}
	a.waiters++
	return true
}

func (a *fakeAccount) ForceWaiter() { a.waiters++ }

func (a *fakeAccount) ReturnWaiter() {
	a.waiters--
	a.check()
}

func (a *fakeAccount) check() {
	if a.keys < 0 || a.waiters < 0 || a.extra < 0 {
		panic("more was returned to an account than taken")
	}
}

// testConn is a connection and its client.
type testConn struct {
	name   string
	owner  *Owner
	moving bool
}

func (l *testConn) Moving() bool { return l.moving }

// dial returns a connection of a client whose ID is also its identity. The client "" is unnamed.
func dial(client, name string) *testConn {
	return &testConn{name: name, owner: &Owner{Client: client, Identity: client, Addr: name}}
}

func (l *testConn) acquire(key string, tag uint64, lease, wait time.Duration) *Acquire {
	return &Acquire{Conn: l, Owner: l.owner, Tag: tag, Lease: lease, Wait: wait, Key: []byte(key)}
}

func (l *testConn) release(key string, token uint64) *Release {
	return &Release{Conn: l, Token: token, Key: []byte(key)}
}

func (l *testConn) cancel(key string, target uint64) *Cancel {
	return &Cancel{Conn: l, Owner: l.owner, Target: target, Key: []byte(key)}
}

// highLimits are limits that no test reaches by accident.
var highLimits = Limits{MaxWaiters: 1 << 20, Grace: 5 * time.Second}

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

// scaled returns count, or a tenth of it with -short. Mutation testing runs this package hundreds
// of times.
func scaled[N int | uint64](count N) N {
	if testing.Short() {
		return count / 10
	}
	return count
}

func anonymous() *testConn { return dial("", "10.0.0.1:50000") }
