package past

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
)

// A wait is recorded only by the node on which it ends. But a hold that ended earlier
// went to an earlier waiter, whose own record on the earlier node names the holder.

// maxBorrowed is how many other records explain one wait. In a deep queue, each wait overlaps all the others.
const maxBorrowed = 32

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
	for _, other := range mostTelling(others, spans.Span{From: unseen[0].From, Until: unseen[len(unseen)-1].Until}) {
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

// mostTelling returns the confirmed records that know most about a time.
func mostTelling(records []adminapi.Record, during spans.Span) (best []*adminapi.Record) {
	type candidate struct {
		record *adminapi.Record
		known  time.Duration
	}
	var candidates []candidate
	for i := range records {
		if r := &records[i]; !r.Unconfirmed {
			candidates = append(candidates, candidate{r, knownTime(r, during)})
		}
	}

	if len(candidates) > maxBorrowed {
		slices.SortFunc(candidates, func(a, b candidate) int {
			return cmp.Or(cmp.Compare(b.known, a.known), cmp.Compare(a.record.ID, b.record.ID))
		})
	}
	for _, c := range candidates[:min(len(candidates), maxBorrowed)] {
		best = append(best, c.record)
	}
	return best
}

// knownTime returns for how much of a time a record knows of a holder or an earlier waiter.
func knownTime(r *adminapi.Record, during spans.Span) (known time.Duration) {
	if len(r.Parts) == 0 {
		return during.Overlap(spans.Between(r.From, r.Until)).Length()
	}
	for i := range r.Parts {
		if p := &r.Parts[i]; p.Reason == adminapi.PartHeld || p.Reason == adminapi.PartBehind {
			known += during.Overlap(spans.Between(p.From, p.Until)).Length()
		}
	}
	return known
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
