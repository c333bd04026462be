package lockcore

import (
	"slices"
	"time"
)

// These are the model's calls for changes of role and of access rules.

func (m *model) followGrant(now Instant, h *Held) *modelAcquire {
	key := string(h.Key)
	m.drop(m.find(key, h.Owner, h.Tag))
	for !m.hasRoom(key, h.Limit) {
		m.drop(m.holders(key)[0])
	}
	a := &modelAcquire{key: key, owner: h.Owner, tag: h.Tag, lease: h.Lease, token: h.Token, since: now - Instant(h.Age)}
	m.setDeadline(a, after(now, h.Left))
	m.all = append(m.all, a)
	a.limit = reported(h.Limit)
	m.noteToken(a)
	return a
}

func (m *model) followKeep(now Instant, key string, token uint64, lease, left time.Duration) {
	if a := m.holder(key, token); a != nil {
		a.lease = lease
		m.setDeadline(a, after(now, left))
	}
}

func (m *model) followRelease(key string, token uint64) {
	if a := m.holder(key, token); a != nil {
		m.dropReleased(a)
	}
}

func (m *model) followQueue(now Instant, v *Waiting) {
	a := m.find(string(v.Key), v.Owner, v.Tag)
	if a == nil {
		a = &modelAcquire{key: string(v.Key), owner: v.Owner, tag: v.Tag, since: now - Instant(v.Age), graceEnd: Never - 1}
		a.limit = reported(v.Limit)
		m.all = append(m.all, a)
	}
	a.lease, a.graceEnd = v.Lease, Never-1
	m.setDeadline(a, after(now, v.Left))
}

func (m *model) followLeave(key string, owner *Owner, tag uint64) {
	if a := m.find(key, owner, tag); a != nil && a.waits() {
		m.drop(a)
	}
}

func (m *model) clear() {
	m.all, m.releasedShares, m.unblocked, m.demoted = nil, nil, nil, false
	m.lastTokens, m.barriers = make(map[string]uint64), make(map[string]uint64)
}

func (m *model) demote(now Instant) []Effect {
	m.out, m.unblocked, m.demoted = nil, nil, true
	for _, a := range slices.Clone(m.all) {
		switch {
		case !a.waits():
		case a.owner.Client == "" || a.tag == 0:
			m.reply(a, Effect{
				Kind: Redirected, Tag: a.tag, Owner: a.owner, Acquire: a.tag, Key: []byte(a.key),
				Lease: a.lease, Wait: left(now, a.end),
			})
			m.drop(a)
		case a.disconnected():
			a.awaited = false
		default:
			a.targets, a.graceEnd, a.awaited = nil, Never-1, false
		}
	}
	return m.out
}

func (m *model) promote(now Instant, inOrder bool) {
	for _, a := range m.all {
		if before := a.graceEnd; a.waits() {
			m.setGrace(now, a)
			if a.awaited = inOrder; inOrder && m.demoted {
				a.graceEnd = min(a.graceEnd, before)
			}
		}
	}
}

// prolong follows the order of the table's effects, because any order is correct.
func (m *model) prolong(now Instant, floor func(time.Duration) time.Duration, order []Effect) []Effect {
	m.out = nil
	rank := func(a *modelAcquire) int {
		return slices.IndexFunc(order, func(e Effect) bool { return string(e.Key) == a.key && e.Token == a.token })
	}
	for _, a := range slices.SortedFunc(slices.Values(m.all), func(a, b *modelAcquire) int { return rank(a) - rank(b) }) {
		if least := floor(a.lease); !a.waits() && a.end < after(now, least) {
			m.setDeadline(a, after(now, least))
			m.emitAbout(a, Effect{Kind: Kept, Key: []byte(a.key), Token: a.token, Lease: least, Term: a.lease})
		}
	}
	return m.out
}

// deny refuses the connection's denied waiters, the most recent first.
func (m *model) deny(now Instant, conn Conn, denied func(key []byte) bool) []Effect {
	m.fire(now, false)
	for number := m.targets; number > 0; number-- {
		at := slices.IndexFunc(m.all, func(a *modelAcquire) bool { return slices.Contains(a.targets, modelTarget{conn, number}) })
		if at >= 0 && denied([]byte(m.all[at].key)) {
			a := m.all[at]
			m.refuse(a, Denied)
			m.noteUnblocked(a.key)
		}
	}
	return m.out
}

func (m *model) departed(now Instant, conn Conn) []Effect {
	m.out = nil
	return m.dropConn(now, conn)
}
