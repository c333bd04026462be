package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// holder is one grant of a key.
type holder struct {
	token uint64
	limit lockcore.Limit
	acquire
}

func holderOf(h *lockcore.Held) holder {
	return holder{h.Token, h.Limit, acquire{h.Owner.Client, h.Tag}}
}

func granteeOf(e *lockcore.Effect) holder {
	return holder{e.Token, e.Limit, acquire{e.Owner.Client, e.Acquire}}
}

// sameAcquire reports whether both grants answer one resendable acquire.
func (h holder) sameAcquire(other holder) bool {
	return h.client != "" && h.tag != 0 && h.acquire == other.acquire
}

// holders lists the holders of one key by ascending token.
type holders []holder

// with returns a copy of the list that includes h.
func (hs holders) with(h holder) holders {
	i := len(hs)
	for i > 0 && hs[i-1].token > h.token {
		i--
	}
	return slices.Concat(hs[:i], holders{h}, hs[i:])
}

// without returns a copy of the list that lacks a token.
func (hs holders) without(token uint64) holders {
	return slices.DeleteFunc(slices.Clone(hs), func(h holder) bool { return h.token == token })
}

func (hs holders) has(token uint64) bool {
	return slices.ContainsFunc(hs, func(h holder) bool { return h.token == token })
}

// tolerant reports whether the number of holders is within the limit of each.
func (hs holders) tolerant() bool {
	return !slices.ContainsFunc(hs, func(h holder) bool { return uint64(len(hs)) > uint64(max(1, h.limit)) })
}

// check checks that the holders tolerate each other and that no acquire holds the key twice. A
// client would release only one of two such grants.
func (hs holders) check(key int) error {
	if !hs.tolerant() {
		return fmt.Errorf("one-holder: the holders of %s do not tolerate each other: %+v", keyNames[key], hs)
	}
	for i, h := range hs {
		if slices.ContainsFunc(hs[:i], h.sameAcquire) {
			return fmt.Errorf("no-leak: %s#%d holds %s twice: %+v", h.client, h.tag, keyNames[key], hs)
		}
	}
	return nil
}

// afterMerge returns the holders that remain when another node's grant arrives. They are kept from
// the greatest token down, as long as they tolerate each other.
func (hs holders) afterMerge(remote holder) holders {
	hs = slices.DeleteFunc(hs.with(remote), func(h holder) bool { return h.token < remote.token && h.sameAcquire(remote) })
	for !hs.tolerant() {
		hs = hs[1:]
	}
	return hs
}

// checkEviction checks that the grant that is being merged leaves no room for an evicted holder.
func (w *world) checkEviction(p *process, key int, token uint64) {
	held, remote := p.term.keys[key].held, w.history.issued[p.merging].holder
	if held.afterMerge(remote).has(token) {
		w.fail("no-loss", "%s evicts token %d from %+v, although it can stay beside %+v", p.host.name, token, held, remote)
	}
}

// checkTables compares an active node's tables with the model, which knows only its decisions.
func (w *world) checkTables(p *process) {
	for key, actual := range readKeys(p) {
		if decided := p.term.keys[key].held; !slices.Equal(actual.held, decided) {
			w.fail("no-leak", "%s is held by %+v at %s, whose decisions leave %+v", keyNames[key], actual.held, p.host.name, decided)
		}
		if err := actual.held.check(key); err != nil {
			w.failErr(err)
		}
		if a := actual.nextInTurn(); a != nil && !p.host.paused {
			w.after(grantDelay, func() { w.checkServed(p, key, a) })
		}
	}
}

// grantDelay is how long a waiter may stay queued although it fits. A node leaves some grants to
// its timer.
const grantDelay = 10 * time.Millisecond

// nextInTurn returns the first connected waiter if the key has room for it and no awaited waiter is
// ahead, and otherwise nil.
func (k *keyState) nextInTurn() *waiter {
	i := slices.IndexFunc(k.queue, func(a *waiter) bool { return !a.disconnected || a.awaited })
	if i < 0 || k.queue[i].awaited || !k.held.with(holder{limit: k.queue[i].limit}).tolerant() {
		return nil
	}
	return k.queue[i]
}

// checkServed checks that a waiter is no longer next in turn.
func (w *world) checkServed(p *process, key int, a *waiter) {
	if !p.serving || p.host.paused {
		return
	}
	k := readKeys(p)[key]
	if next := k.nextInTurn(); next != nil && next.is(a.owner, a.tag) {
		w.fail("no-stall", "%s#%d waits for %s, although it fits beside %+v", a.owner.Client, a.tag, keyNames[key], k.held)
	}
}
