package lockcore

import (
	"cmp"
	"slices"
)

// tolerant reports whether holders with these limits may hold one key together.
func tolerant(limits []Limit) bool {
	return len(limits) == 1 || Limit(len(limits)) <= slices.Min(limits)
}

// reported returns a limit as it appears in effects.
func reported(limit Limit) Limit {
	if limit == 1 {
		return Exclusive
	}
	return limit
}

// holders returns the key's holders from the smallest token up.
func (m *model) holders(key string) (holders []*modelAcquire) {
	for _, a := range m.all {
		if a.key == key && !a.waits() {
			holders = append(holders, a)
		}
	}
	slices.SortFunc(holders, func(a, b *modelAcquire) int { return cmp.Compare(a.token, b.token) })
	return holders
}

func (m *model) holder(key string, token uint64) *modelAcquire {
	for _, a := range m.holders(key) {
		if a.token == token {
			return a
		}
	}
	return nil
}

func (m *model) hasRoom(key string, limit Limit) bool {
	limits := []Limit{limit}
	for _, a := range m.holders(key) {
		limits = append(limits, a.limit)
	}
	return tolerant(limits)
}

// inTurn returns the first waiter in line if it is connected and has room, or nil.
func (m *model) inTurn(key string) *modelAcquire {
	at := slices.IndexFunc(m.all, func(a *modelAcquire) bool { return a.key == key && a.inLine() })
	if at < 0 || m.all[at].disconnected() || !m.hasRoom(key, m.all[at].limit) {
		return nil
	}
	return m.all[at]
}

func (m *model) grantNext(now Instant, key string) {
	for a := m.inTurn(key); a != nil; a = m.inTurn(key) {
		m.grantOrRefuse(now, a)
	}
}

func (m *model) grantOrRefuse(now Instant, a *modelAcquire) {
	switch {
	case !m.mayHold(a.owner):
		m.refuse(a, OwnKeys)
	case m.holders(a.key) != nil && m.keys() >= m.maxKeys:
		m.refuse(a, TooManyKeys)
	default:
		m.grant(now, a)
	}
}

func (m *model) noteUnblocked(key string) {
	if m.inTurn(key) != nil {
		m.unblocked = append(m.unblocked, key)
	}
}

func (m *model) grantUnblocked(now Instant) {
	for _, key := range m.unblocked {
		m.grantNext(now, key)
	}
	m.unblocked = nil
}

func (m *model) noteToken(holder *modelAcquire) {
	m.lastTokens[holder.key] = max(m.lastTokens[holder.key], holder.token)
	if holder.limit == Exclusive {
		m.barriers[holder.key] = holder.token
	}
}

func (m *model) dropReleased(holder *modelAcquire) {
	m.drop(holder)
	if holder.limit != Exclusive {
		m.releasedShares = append(m.releasedShares, holder)
	}
}
