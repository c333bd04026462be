package lockcore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// someMixes are the limits that one history chooses from.
var someMixes = [][]Limit{
	{Exclusive},
	{Exclusive, Unlimited, Unlimited, Unlimited},
	{2, 3, 3},
	{Exclusive, 1, 2, 3, 5, Unlimited, Unlimited, Unlimited},
}

// someLimit usually repeats the limit of a known acquire.
func (h *history) someLimit(key []byte, owner *Owner, tag uint64) Limit {
	if known := h.model.find(string(key), owner, tag); known != nil && h.choose.IntN(8) > 0 {
		return known.limit
	}
	return pick(h.choose, h.mix)
}

// compareHolders checks the calls that describe and count holders.
func (h *history) compareHolders(key []byte) error {
	all, _ := h.model.snapshot(h.now)
	leases, keys, shared := len(all), make(map[string]bool), 0
	for _, a := range h.model.all {
		if !a.waits() {
			keys[a.key] = true
		}
		if a.limit != Exclusive {
			shared++
		}
	}
	if got, want := [...]int{h.table.Held(), h.table.Leases(), h.table.Shared()}, [...]int{len(keys), leases, shared}; got != want {
		return fmt.Errorf("model: %v keys, leases and shared acquires, want %v", got, want)
	}
	want := slices.DeleteFunc(all, func(a Held) bool { return string(a.Key) != string(key) })
	if seen, _, _ := h.table.Look(h.now, key, 0); seen.Holders != len(want) || len(want) > 0 && !sameHeld(seen.Held, want[len(want)-1]) {
		return fmt.Errorf("model: Look returns %+v for %+v", seen, want)
	}
	most, from := h.choose.IntN(4), h.someToken(key)
	want = slices.DeleteFunc(want, func(a Held) bool { return a.Token <= from })
	if got := h.table.HoldersAfter(h.now, key, from, most); !slices.EqualFunc(got, want[:min(most, len(want))], sameHeld) {
		return fmt.Errorf("model: the holders after %d are %+v, want %d of %+v", from, got, most, want)
	}
	return nil
}

// compareWithStandby replays effects on a table with the holders from before. It must end with the
// holders of the history's table.
func (h *history) compareWithStandby(before []Held, effects []Effect) error {
	standby := plainTable()
	err := restore(standby, h.now, before, nil)
	for _, e := range effects {
		switch e.Kind {
		case Granted:
			held := Held{Key: e.Key, Token: e.Token, Owner: e.Owner, Tag: e.Acquire, Lease: e.Term, Left: e.Lease, Limit: e.Limit}
			err = cmp.Or(err, standby.FollowGrant(h.now, &held))
		case Released, Expired, Evicted:
			standby.FollowRelease(e.Key, e.Token)
		}
	}
	if got, want := tokensByKey(standby), tokensByKey(h.table); !maps.EqualFunc(got, want, slices.Equal) {
		return fmt.Errorf("one-holder: a standby has the holders %v, want %v", got, want)
	}
	return cmp.Or(err, standby.Check())
}

func tokensByKey(t *Table) map[string][]uint64 {
	tokens := make(map[string][]uint64)
	t.Snapshot(0, func(h *Held) { tokens[string(h.Key)] = append(tokens[string(h.Key)], h.Token) }, func(*Waiting) {})
	return tokens
}
