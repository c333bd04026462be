package lockcore

import (
	"slices"
	"time"
)

// These are the twin's versions of the calls that a change of role or of access rules makes.

func (w *twin) followGrant(now Instant, h *Held) *twinAcquire {
	key := string(h.Key)
	w.drop(w.holder(key))
	w.drop(w.same(key, h.Owner, h.Tag))
	a := &twinAcquire{key: key, owner: h.Owner, tag: h.Tag, lease: h.Lease, token: h.Token, since: now - Instant(h.Age)}
	w.setDeadline(a, after(now, h.Left))
	w.all = append(w.all, a)
	w.lastTokens[key] = h.Token
	return a
}

func (w *twin) followKeep(now Instant, key string, token uint64, lease, left time.Duration) {
	if a := w.holder(key); a != nil && a.token == token {
		a.lease = lease
		w.setDeadline(a, after(now, left))
	}
}

func (w *twin) followRelease(key string, token uint64) {
	if a := w.holder(key); a != nil && a.token == token {
		w.drop(a)
	}
}

func (w *twin) followQueue(now Instant, v *Waiting) {
	a := w.same(string(v.Key), v.Owner, v.Tag)
	if a == nil {
		a = &twinAcquire{key: string(v.Key), owner: v.Owner, tag: v.Tag, since: now - Instant(v.Age), graceEnd: Never - 1}
		w.all = append(w.all, a)
	}
	a.lease = v.Lease
	w.setDeadline(a, after(now, v.Left))
}

func (w *twin) followLeave(key string, owner *Owner, tag uint64) {
	if a := w.same(key, owner, tag); a != nil && a.waits() {
		w.drop(a)
	}
}

func (w *twin) clear() { w.all, w.lastTokens = nil, make(map[string]uint64) }

func (w *twin) demote(now Instant) []Effect {
	w.out = nil
	for _, a := range slices.Clone(w.all) {
		switch {
		case !a.waits():
		case a.owner.Client == "" || a.tag == 0:
			w.answer(a, Effect{
				Kind: Redirected, Tag: a.tag, Owner: a.owner, Acquire: a.tag, Key: []byte(a.key),
				Lease: a.lease, Wait: left(now, a.end),
			})
			w.drop(a)
		default:
			a.asks, a.graceEnd = nil, Never-1
		}
	}
	return w.out
}

func (w *twin) promote(now Instant) {
	for _, a := range w.all {
		if a.waits() {
			w.setGrace(now, a)
		}
	}
}

// prolong goes through the keys in the order of the table's effects, because any order is right.
func (w *twin) prolong(now Instant, floor func(time.Duration) time.Duration, order []Effect) []Effect {
	w.out = nil
	rank := func(a *twinAcquire) int {
		return slices.IndexFunc(order, func(e Effect) bool { return string(e.Key) == a.key })
	}
	for _, a := range slices.SortedFunc(slices.Values(w.all), func(a, b *twinAcquire) int { return rank(a) - rank(b) }) {
		if least := floor(a.lease); !a.waits() && a.end < after(now, least) {
			w.setDeadline(a, after(now, least))
			w.say(Effect{Kind: Kept, Key: []byte(a.key), Token: a.token, Lease: least, Term: a.lease})
		}
	}
	return w.out
}

func (w *twin) merge(now Instant, h *Held) []Effect {
	w.tick(now)
	key := string(h.Key)
	if h.Left == 0 || h.Token <= w.lastTokens[key] {
		return w.void(h)
	}
	holder, same := w.holder(key), w.same(key, h.Owner, h.Tag)
	if holder != nil && holder != same {
		lost := &Held{Key: h.Key, Token: holder.token, Owner: holder.owner, Tag: holder.tag}
		w.say(Effect{Kind: Conflicted, Key: h.Key, Token: h.Token, Owner: h.Owner, Lost: lost})
	}
	merged := w.followGrant(now, h)
	if same != nil {
		merged.asks = same.asks
	}
	w.answer(merged, Effect{
		Kind: Granted, Tag: h.Tag, Owner: h.Owner, Acquire: h.Tag, Key: h.Key, Token: h.Token, Lease: h.Left, Term: h.Lease,
	})
	return w.out
}

func (w *twin) reject(now Instant, h *Held) []Effect {
	w.tick(now)
	return w.void(h)
}

// void reports a conflict, unless the other table's lock has ended or is this table's own.
func (w *twin) void(h *Held) []Effect {
	key := string(h.Key)
	conflict := Effect{Kind: Conflicted, Key: h.Key, Token: w.lastTokens[key], Lost: h}
	switch holder := w.holder(key); {
	case h.Left == 0 || h.Token == conflict.Token:
	case holder == nil:
		w.say(conflict)
	case holder != w.same(key, h.Owner, h.Tag):
		conflict.Owner = holder.owner
		w.say(conflict)
	}
	return w.out
}

// deny refuses the denied acquires of a connection, the one that asked last first.
func (w *twin) deny(now Instant, conn Conn, denied func(key []byte) bool) []Effect {
	w.tick(now)
	for number := w.asks; number > 0; number-- {
		at := slices.IndexFunc(w.all, func(a *twinAcquire) bool { return slices.Contains(a.asks, twinAsk{conn, number}) })
		if at >= 0 && denied([]byte(w.all[at].key)) {
			w.refuse(w.all[at], Denied)
		}
	}
	return w.out
}

func (w *twin) departed(now Instant, conn Conn) []Effect {
	w.out = nil
	return w.hangUp(now, conn)
}
