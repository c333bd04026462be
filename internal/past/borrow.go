package past

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
)

// The history is not replicated, and a wait is recorded only where it ends. But a hold that ended earlier
// went to an earlier waiter, whose own record on the earlier node names the holder.

// Unseen returns the time of a wait that only the records of an earlier process can explain. Those are about
// the key or pool in r.Wants.
func Unseen(r *adminapi.Record) spans.Set {
	if r.Wants == nil {
		return nil
	}
	return timeFor(r, adminapi.PartElsewhere).Over(Resolution)
}

func timeFor(r *adminapi.Record, reason string) spans.Set {
	var all []spans.Span
	for _, p := range r.Parts {
		if p.Reason == reason {
			all = append(all, spans.Between(p.From, p.Until))
		}
	}
	return spans.Of(all...)
}

// borrow explains the unseen time of a wait with other records.
func (x *explanation) borrow(others []adminapi.Record) {
	r, unseen := x.record, Unseen(x.record)
	if len(unseen) == 0 {
		return
	}

	var held []spans.Span
	for i := range others {
		other := &others[i]
		if other.Unconfirmed {
			continue
		}
		x.addHolds(holdsIn(other, r))
		if other.Wants == nil || other.Wants.Raw() != r.Wants.Raw() || other.IsForPool() != r.IsForPool() {
			continue
		}

		// What kept out a more modest acquire has kept out this one too.
		if other.Wants.Take <= r.Wants.Take && limitOf(other.Sharing) >= limitOf(r.Sharing) {
			held = append(held, timeFor(other, adminapi.PartHeld)...)
		} else if wentFirst(other, r) {
			x.ahead = append(x.ahead, waiter{&other.Who, other.Wants, unseen.Within(timeFor(other, adminapi.PartHeld)...)})
		}
		if wentFirst(other, r) {
			x.addWaiters(other, unseen)
		}
	}

	if !r.IsForPool() {
		known := make(spans.Holds)
		for _, h := range x.holds {
			known.Add(limitOf(h.Sharing), spans.Between(h.From, h.Until))
		}
		held = append(held, known.NoRoom(limitOf(r.Sharing))...)
	}
	x.held = x.held.Plus(unseen.Within(held...)...)
}

// wentFirst allows for the time that a waiter takes to reach a standby.
func wentFirst(other, r *adminapi.Record) bool {
	return other.Who.Client != r.Who.Client && r.From.Sub(other.From) > Resolution
}

// holdsIn returns the holds that a record tells of, on the key or in the pool that wait was for.
func holdsIn(r, wait *adminapi.Record) []adminapi.PastHold {
	switch {
	case wait.IsForPool(), len(wait.PoolHolders) > 0:
		return r.PoolHolders
	case r.Raw() != wait.Raw():
		return nil
	case r.Event == "wait", r.Event == "skipped":
		return r.Holders
	case !slices.Contains([]string{"run", "released", "expired", "forced"}, r.Event):
		return nil
	}

	hold := adminapi.PastHold{Holder: r.Who, Machine: r.Machine, Token: r.Token, Sharing: r.Sharing, From: r.From, Until: r.Until, End: r.Event}
	if r.KeptFor > 0 {
		hold.End = "kept"
	} else if r.Event == "run" {
		hold.End = "released"
	}
	return []adminapi.PastHold{hold}
}
