package sim

import (
	"fmt"
	"slices"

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

// checkTables compares an active node's tables with the model, which knows only its decisions.
func (t *term) checkTables() error {
	for key, actual := range readKeys(t.p) {
		if err := actual.checkAgainst(key, t.keys[key].held); err != nil {
			return err
		}
	}
	return nil
}

// checkAgainst checks that a key has the holders that the node's decisions imply, and no room for
// its first connected waiter.
func (k *keyState) checkAgainst(key int, decided holders) error {
	if !slices.Equal(k.held, decided) {
		return fmt.Errorf("no-leak: %s is held by %+v, but the decisions leave %+v", keyNames[key], k.held, decided)
	}
	i := slices.IndexFunc(k.queue, func(a *waiter) bool { return !a.disconnected })
	if i >= 0 && k.held.with(holder{limit: k.queue[i].limit}).tolerant() {
		return fmt.Errorf("no-stall: %s#%d waits for %s, although it fits beside %+v",
			k.queue[i].owner.Client, k.queue[i].tag, keyNames[key], k.held)
	}
	return k.held.check(key)
}
