package lockcore

import (
	"cmp"
	"strconv"
	"time"
)

// A cluster history adds role changes, replayed decisions and merges.

// widen gives a new history more keys, and limits that fit most of them. The table starts as a
// standby's, with a lock for each key.
func (h *history) widen(keys int) error {
	h.keys, h.scale = nil, keys/4
	for i := range keys {
		h.keys = append(h.keys, someKeys[i%len(someKeys)]+strconv.Itoa(i))
	}
	h.quota.max *= h.scale
	h.model.maxKeys = h.quota.max
	h.waiters.max *= h.scale
	h.limitAccounts()
	h.standby = true
	for _, key := range h.keys {
		held := h.someHeld()
		held.Key = []byte(key)
		h.logf("restores %s", heldText(held))
		h.model.followGrant(h.now, held)
		if err := h.table.RestoreHeld(h.now, held); err != nil {
			return err
		}
	}
	return h.compareState(nil, nil)
}

// runInCluster runs a cluster history. It must end fewer locks than recentKeys, because
// the model never forgets a key's last token.
func (h *history) runInCluster(steps int) error {
	for range steps {
		if err := h.clusterStep(); err != nil {
			return err
		}
	}
	if h.standby {
		if err := h.promote(); err != nil {
			return err
		}
	}
	return h.drain()
}

func (h *history) clusterStep() error {
	if h.standby {
		return h.standbyStep()
	}
	return h.activeStep()
}

func (h *history) activeStep() error {
	p := h.choose.IntN(100)
	if p < 70 {
		return h.step()
	}
	h.advance()
	switch {
	case p < 83:
		return h.merge()
	case p < 85:
		key := h.someKey()
		token := h.someToken(key)
		h.logf("merges the release of %s token %d", key, token)
		return h.compare(h.table.MergeRelease(h.now, key, token), h.model.mergeRelease(h.now, key, token))
	case p < 88:
		return h.deny()
	case p < 91:
		return h.depart()
	case p < 95:
		return h.prolong()
	default:
		h.logf("demoted")
		h.standby = true
		return h.compareState(h.table.Demote(h.now), h.model.demote(h.now))
	}
}

func (h *history) standbyStep() error {
	h.advance()
	var err error
	switch p := h.choose.IntN(100); {
	case p < 22:
		held := h.someHeld()
		h.logf("follows the grant %s", heldText(held))
		h.model.followGrant(h.now, held)
		err = h.table.FollowGrant(h.now, held)
	case p < 34:
		err = h.followKeep()
	case p < 48:
		key := h.someKey()
		token := h.someToken(key)
		h.logf("follows the release of %s token %d", key, token)
		h.model.followRelease(string(key), token)
		h.table.FollowRelease(key, token)
	case p < 74:
		err = h.followQueue()
	case p < 88:
		l, tag, key := h.someAcquire()
		h.logf("follows that %s tag %d leaves the queue of %s", l.name, tag, key)
		h.model.followLeave(string(key), l.owner, tag)
		h.table.FollowLeave(key, l.owner, tag)
	case p < 91:
		err = h.changeLimits()
	case p < 93:
		h.logf("cleared")
		h.model.clear()
		err = h.clearAndCheck(h.table)
	default:
		return cmp.Or(h.promote(), h.prolong())
	}
	return cmp.Or(err, h.compareState(nil, nil))
}

// compareState is like compare for calls whose effects do not describe every change. It compares
// all locks and waiters with the model's instead of using the trace.
func (h *history) compareState(got, want []Effect) error {
	h.logEffects(got)
	h.trace.restart(h.model.all)
	return cmp.Or(h.compareWithModel(got, want), h.compareSnapshots())
}

// someHeld returns a lock that another node has just granted.
func (h *history) someHeld() *Held {
	l, tag, key := h.someAcquire()
	h.model.token++
	return &Held{
		Key: key, Token: h.tokens.Next(), Owner: h.newOwner(l), Tag: tag, Limit: h.someLimit(key, l.owner, tag),
		Lease: pick(h.choose, someLeases), Left: pick(h.choose, someWaits), Age: time.Duration(h.choose.IntN(3)),
	}
}

// someRival is like someHeld, with a token above, at or below the key's last one.
func (h *history) someRival() *Held {
	held := h.someHeld()
	last := h.model.lastTokens[string(held.Key)]
	held.Token = pick(h.choose, []uint64{held.Token, held.Token, max(last, 1), max(last, 2) - 1, max(last, 3) - 2})
	return held
}

func (h *history) merge() error {
	held := h.someRival()
	h.logf("merges %s", heldText(held))
	before, _ := h.model.snapshot(h.now)
	got, err := h.table.Merge(h.now, held)
	return cmp.Or(err, h.compareState(got, h.model.merge(h.now, held)), h.compareWithStandby(before, got))
}

func (h *history) deny() error {
	l, _, _ := h.someAcquire()
	allowed := pick(h.choose, h.keys)
	denied := func(key []byte) bool { return string(key) != allowed }
	h.logf("%s is denied every key but %s", l.name, allowed)
	got, _ := h.table.Deny(h.now, l, denied)
	return h.compare(got, h.model.deny(h.now, l, denied))
}

func (h *history) depart() error {
	i := h.choose.IntN(len(h.conns))
	l := h.conns[i]
	h.logf("%s has departed", l.name)
	h.trace.disconnect(l)
	h.redial(i)
	return h.compare(h.table.Departed(h.now, l), h.model.departed(h.now, l))
}

func (h *history) promote() error {
	inOrder := h.choose.IntN(2) == 0
	h.logf("promoted, in order: %t", inOrder)
	h.standby = false
	if inOrder {
		h.table.PromoteInOrder(h.now)
	} else {
		h.table.Promote(h.now)
	}
	h.model.promote(h.now, inOrder)
	return h.compareState(nil, nil)
}

func (h *history) prolong() error {
	least := pick(h.choose, someLeases)
	floor := func(lease time.Duration) time.Duration { return min(lease, least) }
	h.logf("prolongs leases to %d", least)
	got := h.table.ProlongUnlessFinal(h.now, floor)
	return h.compareState(got, h.model.prolong(h.now, floor, got))
}

func (h *history) followKeep() error {
	key := h.someKey()
	token, lease, left := h.someToken(key), pick(h.choose, someLeases), pick(h.choose, someWaits)
	h.logf("follows the keep of %s token %d lease %d left %d", key, token, lease, left)
	h.model.followKeep(h.now, string(key), token, lease, left)
	return h.table.FollowKeep(h.now, key, token, lease, left)
}

func (h *history) followQueue() error {
	l, tag, key := h.someAcquire()
	w := &Waiting{
		Key: key, Owner: h.newOwner(l), Tag: tag, Limit: pick(h.choose, h.mix),
		Lease: pick(h.choose, someLeases), Left: pick(h.choose, someWaits), Age: time.Duration(h.choose.IntN(3)),
	}
	if same := h.model.find(string(key), w.Owner, tag); !w.Survives() || same != nil && !same.waits() {
		return nil // An active node sends neither.
	}
	h.logf("follows that %s tag %d waits for %s lease %d left %d", l.name, tag, key, w.Lease, w.Left)
	h.model.followQueue(h.now, w)
	return h.table.FollowQueue(h.now, w)
}
