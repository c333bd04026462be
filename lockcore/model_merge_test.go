package lockcore

import "slices"

func (m *model) merge(now Instant, h *Held) []Effect {
	m.fire(now, false)
	key := string(h.Key)
	if m.needsNoMerge(h) {
		return m.out
	}
	if h.Token <= m.barriers[key] {
		return m.rejectRemote(h)
	}
	defer m.noteUnblocked(key)
	if same := m.find(key, h.Owner, h.Tag); same != nil && !same.waits() {
		m.evict(same)
	}
	for _, a := range m.holders(key) {
		if a.token < h.Token && !m.hasRoom(key, h.Limit) {
			lost := &Held{Key: h.Key, Token: a.token, Owner: a.owner, Tag: a.tag, Limit: a.limit}
			m.emit(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Limit: reported(h.Limit), Lost: lost})
			m.evict(a)
			m.barriers[key] = a.token
		}
	}
	if !m.hasRoom(key, h.Limit) || h.Limit <= 1 && h.Token <= m.lastTokens[key] {
		m.barriers[key] = h.Token
		return m.rejectRemote(h)
	}
	waiter := m.find(key, h.Owner, h.Tag)
	merged := m.followGrant(now, h)
	if waiter != nil && waiter.limit != merged.limit {
		m.refuse(waiter, OtherLimit)
	} else if waiter != nil {
		merged.targets = waiter.targets
	}
	m.reply(merged, Effect{
		Kind: Granted, Tag: h.Tag, Owner: h.Owner, Acquire: h.Tag, Key: h.Key, Token: h.Token, Lease: h.Left, Term: h.Lease,
	})
	return m.out
}

func (m *model) mergeRelease(now Instant, key []byte, token uint64) []Effect {
	m.fire(now, false)
	if a := m.holder(string(key), token); a != nil {
		m.emitAbout(a, Effect{Kind: Released, Key: key, Token: token, Owner: a.owner, Acquire: a.tag, Age: now.Since(a.since)})
		m.dropReleased(a)
		m.noteUnblocked(a.key)
	}
	return m.out
}

func (m *model) evict(a *modelAcquire) {
	if a.limit != Exclusive {
		m.emitAbout(a, Effect{Kind: Evicted, Key: []byte(a.key), Token: a.token, Owner: a.owner, Acquire: a.tag})
	}
	m.drop(a)
}

func (m *model) needsNoMerge(h *Held) bool {
	covers := func(a *modelAcquire) bool {
		return a.key == string(h.Key) && (a.token == h.Token || a.token > h.Token && a.is(h.Owner, h.Tag))
	}
	return h.Left == 0 || slices.ContainsFunc(m.all, covers) || h.Limit > 1 && slices.ContainsFunc(m.releasedShares, covers)
}

// rejectRemote emits a conflict, unless both nodes granted the same token or the same acquire.
func (m *model) rejectRemote(h *Held) []Effect {
	key := string(h.Key)
	conflict := Effect{Kind: Conflicted, Key: h.Key, Token: m.lastTokens[key], Lost: h}
	if winner := m.holder(key, conflict.Token); winner != nil {
		conflict.Owner, conflict.Limit = winner.owner, winner.limit
	}
	if same := m.find(key, h.Owner, h.Tag); h.Token != conflict.Token && (same == nil || same.waits()) {
		m.emit(conflict)
	}
	return m.out
}
