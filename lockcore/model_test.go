package lockcore

import (
	"math"
	"slices"
	"time"
)

// model is a slow, obvious implementation of Table. It keeps one list of acquires in order of
// arrival, and scans it for every answer.
type model struct {
	limits  Limits
	maxKeys int
	// accounts supplies each identity's limits. The model recounts the usage every time.
	accounts map[string]*fakeAccount
	token    uint64
	// lastTokens has the greatest token of each key, and barriers the greatest that was exclusive or
	// lost a merge.
	lastTokens, barriers map[string]uint64
	releasedShares       []*modelAcquire
	// unblocked lists the keys to grant at the next tick.
	unblocked []string
	demoted   bool
	// sets and targets are sequence numbers for deadlines and reply targets.
	sets, targets int
	// all holds the acquires that wait or hold, nothing else.
	all []*modelAcquire
	out []Effect
}

type modelAcquire struct {
	key   string
	owner *Owner
	tag   uint64
	lease time.Duration
	limit Limit
	// token is 0 while it waits.
	token uint64
	// since is when it began to wait, or to hold.
	since Instant
	// end is when its wait, or its lease, is over.
	end Instant
	// graceEnd applies only while it is disconnected.
	graceEnd Instant
	awaited  bool
	// set is the sequence number of its deadline.
	set     int
	targets []modelTarget
}

type modelTarget struct {
	conn   Conn
	number int
}

func (a *modelAcquire) waits() bool        { return a.token == 0 }
func (a *modelAcquire) disconnected() bool { return a.waits() && len(a.targets) == 0 }
func (a *modelAcquire) inLine() bool       { return a.waits() && (!a.disconnected() || a.awaited) }

func (a *modelAcquire) is(owner *Owner, tag uint64) bool {
	return tag != 0 && a.tag == tag && owner.Client != "" && a.owner.Client == owner.Client && a.owner.Identity == owner.Identity
}

func (a *modelAcquire) deadline() Instant {
	if a.disconnected() && a.graceEnd < a.end {
		return a.graceEnd
	}
	return a.end
}

// after adds d to now, and saturates at Never.
func after(now Instant, d time.Duration) Instant {
	if int64(d) > math.MaxInt64-int64(now) {
		return Never
	}
	return now + Instant(d)
}

func left(now, end Instant) time.Duration {
	if end == Never {
		return Forever
	}
	return max(0, time.Duration(end-now))
}

func (m *model) emit(e Effect) { m.out = append(m.out, e) }

func (m *model) emitAbout(a *modelAcquire, e Effect) {
	e.Limit = a.limit
	m.emit(e)
}

func (m *model) setDeadline(a *modelAcquire, end Instant) {
	m.sets++
	a.end, a.set = end, m.sets
}

func (m *model) drop(a *modelAcquire) {
	m.all = slices.DeleteFunc(m.all, func(b *modelAcquire) bool { return a == b })
}

func (m *model) waiting(key string) (waiting, inLine int) {
	for _, a := range m.all {
		if a.key == key && a.waits() {
			waiting++
			if a.inLine() {
				inLine++
			}
		}
	}
	return waiting, inLine
}

func (m *model) awaits(key string) bool {
	return slices.ContainsFunc(m.all, func(a *modelAcquire) bool { return a.key == key && a.disconnected() && a.awaited })
}

// find returns the resendable acquire with this client and tag, or nil.
func (m *model) find(key string, owner *Owner, tag uint64) *modelAcquire {
	for _, a := range m.all {
		if a.key == key && a.is(owner, tag) {
			return a
		}
	}
	return nil
}

// keys returns the number of keys in use, counting a key once for each holder.
func (m *model) keys() int {
	count := 0
	for i, a := range m.all {
		earlier := func(b *modelAcquire) bool { return b.key == a.key }
		if !slices.ContainsFunc(m.all[:i], earlier) {
			count += max(1, len(m.holders(a.key)))
		}
	}
	return count
}

// account returns the expected state of an identity's account.
func (m *model) account(identity string) fakeAccount {
	account := fakeAccount{maxKeys: m.accounts[identity].maxKeys, maxWaiters: m.accounts[identity].maxWaiters}
	for _, a := range m.all {
		switch {
		case a.owner.Identity != identity || !m.limits.Counted:
		case a.waits():
			account.waiters++
		default:
			account.keys++
			if a.limit != Exclusive {
				account.extra += shareBytes
			}
			if len(a.key) > maxShortKey {
				account.extra += LockBytes(len(a.key)) - LockBytes(0)
			}
		}
	}
	return account
}

func (m *model) mayHold(owner *Owner) bool {
	a := m.account(owner.Identity)
	return a.keys < a.maxKeys || !m.limits.Counted
}

func (m *model) allWaiting() (all int) {
	for _, a := range m.all {
		if a.waits() {
			all++
		}
	}
	return all
}

func (m *model) mayWait(owner *Owner) bool {
	a := m.account(owner.Identity)
	return a.waiters < a.maxWaiters || !m.limits.Counted
}

func (m *model) mayQueueFor(key string, owner *Owner) bool {
	return m.mayHold(owner) || slices.ContainsFunc(m.holders(key), func(a *modelAcquire) bool { return a.owner.Identity == owner.Identity })
}

func (m *model) hasItsPlaces(key string, owner *Owner) bool {
	own, free := 0, m.limits.MaxWaiters
	for _, a := range m.all {
		if a.key == key && a.waits() {
			free--
			if a.owner.Identity == owner.Identity {
				own++
			}
		}
	}
	return m.limits.Counted && (own >= 7*free || own > 0 && free == 1)
}

func (m *model) due() Instant {
	if len(m.unblocked) > 0 {
		return math.MinInt64
	}
	at := Never
	for _, a := range m.all {
		at = min(at, a.deadline())
	}
	return at
}

// tick starts every command.
func (m *model) tick(now Instant) []Effect { return m.fire(now, true) }

// fire fires the due deadlines in order.
func (m *model) fire(now Instant, grantUnblocked bool) []Effect {
	m.out = nil
	for {
		if grantUnblocked {
			m.grantUnblocked(now)
		}
		var next *modelAcquire
		for _, a := range m.all {
			if a.deadline() > now {
				continue
			}
			if next == nil || a.deadline() < next.deadline() || a.deadline() == next.deadline() && a.set < next.set {
				next = a
			}
		}
		if next == nil {
			return m.out
		}
		m.expire(now, next)
	}
}

func (m *model) expire(now Instant, a *modelAcquire) {
	e := Effect{Owner: a.owner, Acquire: a.tag, Key: []byte(a.key), Limit: a.limit}
	switch {
	case !a.waits():
		_, e.Waiters = m.waiting(a.key)
		e.Kind, e.Token, e.Age = Expired, a.token, now.Since(a.since)
		m.emit(e)
		m.drop(a)
		m.grantNext(now, a.key)
	case a.disconnected() && a.graceEnd < a.end:
		left := max(a.since, a.graceEnd.Add(-m.limits.Grace))
		e.Kind, e.Age, e.Wait = Abandoned, min(left, now).Since(a.since), now.Since(left)
		m.emit(e)
		m.drop(a)
		m.noteUnblocked(a.key)
	default:
		m.timeOut(now, a)
	}
}

func (m *model) refuse(a *modelAcquire, reason Refusal) {
	m.emitAbout(a, Effect{Kind: Withdrawn, Owner: a.owner, Acquire: a.tag, Key: []byte(a.key)})
	m.reply(a, Effect{
		Kind: Refused, Op: OpAcquire, Refusal: reason, Tag: a.tag, Acquire: a.tag, Key: []byte(a.key),
	})
	m.drop(a)
}

func (m *model) grant(now Instant, a *modelAcquire) {
	m.token++
	waited := now.Since(a.since)
	a.token, a.since = m.token, now
	m.noteToken(a)
	m.setDeadline(a, after(now, a.lease))
	m.reply(a, Effect{
		Kind: Granted, Tag: a.tag, Owner: a.owner, Acquire: a.tag,
		Key: []byte(a.key), Token: a.token, Lease: a.lease, Term: a.lease, Age: waited,
	})
}

func (m *model) timeOut(now Instant, a *modelAcquire) {
	m.reply(a, Effect{
		Kind: TimedOut, Tag: a.tag, Owner: a.owner, Acquire: a.tag, Key: []byte(a.key), Age: now.Since(a.since),
		Waited: a.set != 0, // A try never gets a deadline.
	})
	m.drop(a)
	m.noteUnblocked(a.key)
}

// reply answers on every connection of the acquire, the most recent first.
func (m *model) reply(a *modelAcquire, e Effect) {
	e.Limit = a.limit
	if len(a.targets) == 0 {
		m.emit(e)
	}
	for i := len(a.targets) - 1; i >= 0; i-- {
		e.Conn = a.targets[i].conn
		m.emit(e)
		e.Echo = true
	}
	a.targets = nil
}

func (m *model) addTarget(a *modelAcquire, conn Conn) {
	for _, target := range a.targets {
		if target.conn == conn {
			return
		}
	}
	m.targets++
	a.targets = append(a.targets, modelTarget{conn, m.targets})
}
