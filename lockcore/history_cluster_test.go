package lockcore

import (
	"cmp"
	"strconv"
	"time"
)

// A cluster history also has the table change its role, follow another table, and merge locks.

// widen gives a new history so many keys, and room for most of them. It begins as a standby
// that receives a lock for each key.
func (h *history) widen(keys int) error {
	h.keys, h.scale = nil, keys/4
	for i := range keys {
		h.keys = append(h.keys, someKeys[i%len(someKeys)]+strconv.Itoa(i))
	}
	h.quota.max *= h.scale
	h.twin.maxKeys = h.quota.max
	h.waiters.max *= h.scale
	h.boundAccounts()
	h.follows = true
	for _, key := range h.keys {
		held := h.someHeld()
		held.Key = []byte(key)
		h.logf("restores %s", heldText(held))
		h.twin.followGrant(h.now, held)
		if err := h.table.RestoreHeld(h.now, held); err != nil {
			return err
		}
	}
	return h.compareState(nil, nil)
}

// runInCluster must end fewer locks than the table keeps idle: the twin never forgets the last
// token of a key.
func (h *history) runInCluster(steps int) error {
	for range steps {
		step := h.activeStep
		if h.follows {
			step = h.standbyStep
		}
		if err := step(); err != nil {
			return err
		}
	}
	if h.follows {
		if err := h.promote(); err != nil {
			return err
		}
	}
	return h.drain()
}

func (h *history) activeStep() error {
	p := h.choose.IntN(100)
	if p < 70 {
		return h.step()
	}
	h.advance()
	switch {
	case p < 80:
		return h.merge()
	case p < 83:
		held := h.someRival()
		h.logf("rejects %s", heldText(held))
		return h.compareState(h.table.Reject(h.now, held), h.twin.reject(h.now, held))
	case p < 88:
		return h.deny()
	case p < 91:
		return h.depart()
	case p < 95:
		return h.prolong()
	default:
		h.logf("demoted")
		h.follows = true
		return h.compareState(h.table.Demote(h.now), h.twin.demote(h.now))
	}
}

func (h *history) standbyStep() error {
	h.advance()
	var err error
	switch p := h.choose.IntN(100); {
	case p < 22:
		held := h.someHeld()
		h.logf("follows the grant %s", heldText(held))
		h.twin.followGrant(h.now, held)
		err = h.table.FollowGrant(h.now, held)
	case p < 34:
		err = h.followKeep()
	case p < 48:
		key := h.someKey()
		token := h.someToken(key)
		h.logf("follows the release of %s token %d", key, token)
		h.twin.followRelease(string(key), token)
		h.table.FollowRelease(key, token)
	case p < 74:
		err = h.followQueue()
	case p < 88:
		l, tag, key := h.somebody()
		h.logf("follows that %s tag %d leaves the queue of %s", l.name, tag, key)
		h.twin.followLeave(string(key), l.owner, tag)
		h.table.FollowLeave(key, l.owner, tag)
	case p < 91:
		err = h.changeLimits()
	case p < 93:
		h.logf("cleared")
		h.twin.clear()
		err = h.clearAndCheck(h.table)
	default:
		return cmp.Or(h.promote(), h.prolong())
	}
	return cmp.Or(err, h.compareState(nil, nil))
}

// compareState is compare for a call that the trace cannot follow from its effects. It compares
// every lock and waiter with the twin's instead.
func (h *history) compareState(got, want []Effect) error {
	h.logEffects(got)
	h.trace.restart(h.twin.all)
	return cmp.Or(h.compareWithTwin(got, want), h.compareSnapshots())
}

// someHeld is a lock that another table has just granted.
func (h *history) someHeld() *Held {
	l, tag, key := h.somebody()
	h.twin.token++
	return &Held{
		Key: key, Token: h.tokens.Next(), Owner: h.newOwner(l), Tag: tag,
		Lease: pick(h.choose, someLeases), Left: pick(h.choose, someWaits), Age: time.Duration(h.choose.IntN(3)),
	}
}

// someRival is someHeld with a token that is greater than the key's last one, equal, or smaller.
func (h *history) someRival() *Held {
	held := h.someHeld()
	last := h.twin.lastTokens[string(held.Key)]
	held.Token = pick(h.choose, []uint64{held.Token, held.Token, max(last, 1), max(last, 2) - 1})
	return held
}

func (h *history) merge() error {
	held := h.someRival()
	h.logf("merges %s", heldText(held))
	got, err := h.table.Merge(h.now, held)
	return cmp.Or(err, h.compareState(got, h.twin.merge(h.now, held)))
}

func (h *history) deny() error {
	l, _, _ := h.somebody()
	allowed := pick(h.choose, h.keys)
	denied := func(key []byte) bool { return string(key) != allowed }
	h.logf("%s is denied every key but %s", l.name, allowed)
	got, _ := h.table.Deny(h.now, l, denied)
	return h.compare(got, h.twin.deny(h.now, l, denied))
}

func (h *history) depart() error {
	i := h.choose.IntN(len(h.lines))
	l := h.lines[i]
	h.logf("%s has departed", l.name)
	h.trace.disconnect(l)
	h.redial(i)
	return h.compare(h.table.Departed(h.now, l), h.twin.departed(h.now, l))
}

func (h *history) promote() error {
	h.logf("promoted")
	h.follows = false
	h.table.Promote(h.now)
	h.twin.promote(h.now)
	return h.compareState(nil, nil)
}

func (h *history) prolong() error {
	least := pick(h.choose, someLeases)
	floor := func(lease time.Duration) time.Duration { return min(lease, least) }
	h.logf("prolongs leases to %d", least)
	got := h.table.Prolong(h.now, floor)
	return h.compareState(got, h.twin.prolong(h.now, floor, got))
}

func (h *history) followKeep() error {
	key := h.someKey()
	token, lease, left := h.someToken(key), pick(h.choose, someLeases), pick(h.choose, someWaits)
	h.logf("follows the keep of %s token %d lease %d left %d", key, token, lease, left)
	h.twin.followKeep(h.now, string(key), token, lease, left)
	return h.table.FollowKeep(h.now, key, token, lease, left)
}

func (h *history) followQueue() error {
	l, tag, key := h.somebody()
	w := &Waiting{
		Key: key, Owner: h.newOwner(l), Tag: tag,
		Lease: pick(h.choose, someLeases), Left: pick(h.choose, someWaits), Age: time.Duration(h.choose.IntN(3)),
	}
	if same := h.twin.same(string(key), w.Owner, tag); !w.Survives() || same != nil && !same.waits() {
		return nil // An active node sends neither.
	}
	h.logf("follows that %s tag %d waits for %s lease %d left %d", l.name, tag, key, w.Lease, w.Left)
	h.twin.followQueue(h.now, w)
	return h.table.FollowQueue(h.now, w)
}
