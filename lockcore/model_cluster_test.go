package lockcore

import (
	"slices"
	"time"
)

// These are the model's calls for changes of role and of access rules.

func (m *model) followGrant(now Instant, h *Held) *modelAcquire {
	key := string(h.Key)
	m.drop(m.holder(key))
	m.drop(m.find(key, h.Owner, h.Tag))
	a := &modelAcquire{key: key, owner: h.Owner, tag: h.Tag, lease: h.Lease, token: h.Token, since: now - Instant(h.Age)}
	m.setDeadline(a, after(now, h.Left))
	m.all = append(m.all, a)
	m.lastTokens[key] = h.Token
	return a
}

func (m *model) followKeep(now Instant, key string, token uint64, lease, left time.Duration) {
	if a := m.holder(key); a != nil && a.token == token {
		a.lease = lease
		m.setDeadline(a, after(now, left))
	}
}

func (m *model) followRelease(key string, token uint64) {
	if a := m.holder(key); a != nil && a.token == token {
		m.drop(a)
	}
}

func (m *model) followQueue(now Instant, v *Waiting) {
	a := m.find(string(v.Key), v.Owner, v.Tag)
	if a == nil {
		a = &modelAcquire{key: string(v.Key), owner: v.Owner, tag: v.Tag, since: now - Instant(v.Age), graceEnd: Never - 1}
		m.all = append(m.all, a)
	}
	a.lease = v.Lease
	m.setDeadline(a, after(now, v.Left))
}

func (m *model) followLeave(key string, owner *Owner, tag uint64) {
	if a := m.find(key, owner, tag); a != nil && a.waits() {
		m.drop(a)
	}
}

func (m *model) clear() { m.all, m.lastTokens = nil, make(map[string]uint64) }

func (m *model) demote(now Instant) []Effect {
	m.out = nil
	for _, a := range slices.Clone(m.all) {
		switch {
		case !a.waits():
		case a.owner.Client == "" || a.tag == 0:
			m.reply(a, Effect{
				Kind: Redirected, Tag: a.tag, Owner: a.owner, Acquire: a.tag, Key: []byte(a.key),
				Lease: a.lease, Wait: left(now, a.end),
			})
			m.drop(a)
		default:
			a.targets, a.graceEnd = nil, Never-1
		}
	}
	return m.out
}

func (m *model) promote(now Instant) {
	for _, a := range m.all {
		if a.waits() {
			m.setGrace(now, a)
		}
	}
}

// prolong follows the order of the table's effects, because any order is correct.
func (m *model) prolong(now Instant, floor func(time.Duration) time.Duration, order []Effect) []Effect {
	m.out = nil
	rank := func(a *modelAcquire) int {
		return slices.IndexFunc(order, func(e Effect) bool { return string(e.Key) == a.key })
	}
	for _, a := range slices.SortedFunc(slices.Values(m.all), func(a, b *modelAcquire) int { return rank(a) - rank(b) }) {
		if least := floor(a.lease); !a.waits() && a.end < after(now, least) {
			m.setDeadline(a, after(now, least))
			m.emit(Effect{Kind: Kept, Key: []byte(a.key), Token: a.token, Lease: least, Term: a.lease})
		}
	}
	return m.out
}

func (m *model) merge(now Instant, h *Held) []Effect {
	m.tick(now)
	key := string(h.Key)
	if h.Left == 0 || h.Token <= m.lastTokens[key] {
		return m.rejectRemote(h)
	}
	holder, same := m.holder(key), m.find(key, h.Owner, h.Tag)
	if holder != nil && holder != same {
		lost := &Held{Key: h.Key, Token: holder.token, Owner: holder.owner, Tag: holder.tag}
		m.emit(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Lost: lost})
	}
	merged := m.followGrant(now, h)
	if same != nil {
		merged.targets = same.targets
	}
	m.reply(merged, Effect{
		Kind: Granted, Tag: h.Tag, Owner: h.Owner, Acquire: h.Tag, Key: h.Key, Token: h.Token, Lease: h.Left, Term: h.Lease,
	})
	return m.out
}

func (m *model) reject(now Instant, h *Held) []Effect {
	m.tick(now)
	return m.rejectRemote(h)
}

// rejectRemote emits a conflict, unless the other node's lock has expired or is the same grant.
func (m *model) rejectRemote(h *Held) []Effect {
	key := string(h.Key)
	conflict := Effect{Kind: Conflicted, Key: h.Key, Token: m.lastTokens[key], Lost: h}
	switch holder := m.holder(key); {
	case h.Left == 0 || h.Token == conflict.Token:
	case holder == nil:
		m.emit(conflict)
	case holder != m.find(key, h.Owner, h.Tag):
		conflict.Owner = holder.owner
		m.emit(conflict)
	}
	return m.out
}

// deny refuses the connection's denied waiters, the most recent first.
func (m *model) deny(now Instant, conn Conn, denied func(key []byte) bool) []Effect {
	m.tick(now)
	for number := m.targets; number > 0; number-- {
		at := slices.IndexFunc(m.all, func(a *modelAcquire) bool { return slices.Contains(a.targets, modelTarget{conn, number}) })
		if at >= 0 && denied([]byte(m.all[at].key)) {
			m.refuse(m.all[at], Denied)
		}
	}
	return m.out
}

func (m *model) departed(now Instant, conn Conn) []Effect {
	m.out = nil
	return m.dropConn(now, conn)
}
