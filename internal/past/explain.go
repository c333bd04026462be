package past

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
)

const (
	// Resolution is the longest stretch of a wait that may lack a cause.
	Resolution = 100 * time.Millisecond
	// maxHolds is how many holds the causes of one wait name.
	maxHolds = 16
	// maxUnsaved is how long a node may have gone on after the last save of its history.
	maxUnsaved = 3 * time.Second
)

// explanation collects the causes of one wait.
type explanation struct {
	record *adminapi.Record
	// held is the time in which holders left no room, and holds has the known ones by token.
	held  spans.Set
	holds map[uint64]adminapi.PastHold
	ahead []waiter

	// open is the time that has no cause yet.
	open   spans.Set
	causes []adminapi.Cause
}

// waiter is an earlier waiter with the time for which it was in the way. who and wants may be nil.
type waiter struct {
	who    *adminapi.Owner
	wants  *adminapi.Wants
	during spans.Set
}

// Explain returns the causes of a wait, the greatest first, or nil for a record without parts. others are
// records about the same key or pool. They matter only if some time is [Unseen].
func Explain(r *adminapi.Record, others []adminapi.Record, outages Outages) []adminapi.Cause {
	if len(r.Parts) == 0 {
		return nil
	}

	whole := spans.Of(spans.Between(r.From, r.Until))
	x := &explanation{record: r, held: timeFor(r, adminapi.PartHeld), holds: make(map[uint64]adminapi.PastHold), open: whole}
	x.addHolds(holdsIn(r, r))
	x.addWaiters(r, whole)
	x.borrow(others)

	x.blameOutages(outages)
	x.blameHolders()
	x.blameWaiters()
	if len(x.causes) > 0 {
		x.open = x.open.Over(Resolution)
	}
	x.add(adminapi.Cause{Reason: adminapi.PartUnknown, Text: "unknown"}, x.open)

	slices.SortStableFunc(x.causes, func(a, b adminapi.Cause) int { return cmp.Compare(b.For, a.For) })
	return x.causes
}

// addHolds keeps the latest news of each hold.
func (x *explanation) addHolds(holds []adminapi.PastHold) {
	for _, h := range holds {
		if known, ok := x.holds[h.Token]; !ok || h.Until.After(known.Until) {
			x.holds[h.Token] = h
		}
	}
}

func (x *explanation) addWaiters(r *adminapi.Record, within spans.Set) {
	for _, p := range r.Parts {
		if p.Reason == adminapi.PartBehind {
			x.ahead = append(x.ahead, waiter{p.Who, p.Wants, within.Within(spans.Between(p.From, p.Until))})
		}
	}
}

// add adds a cause, unless its time is empty.
func (x *explanation) add(c adminapi.Cause, during spans.Set) {
	if len(during) == 0 {
		return
	}
	for _, s := range during {
		from, until := s.Times()
		c.Times = append(c.Times, adminapi.Stretch{From: from, Until: until})
	}
	c.For = adminapi.Seconds(during.Length())
	x.causes = append(x.causes, c)
	x.open = x.open.Minus(during...)
}

func (x *explanation) blameOutages(o Outages) {
	// Some node has queued this acquire. A silence that began long before is a hole in that node's history.
	queued := spans.Between(x.record.From, x.record.Until).From
	credible := func(silences spans.Set) spans.Set {
		return slices.DeleteFunc(slices.Clone(silences), func(s spans.Span) bool { return s.From < queued-maxUnsaved })
	}

	certain := o.idle.Plus(credible(o.stopped)...)
	// The text avoids "granted", because scripts search the history for that event.
	x.add(adminapi.Cause{Reason: adminapi.PartOutage, Text: "no node could grant locks"}, x.open.Within(certain...))
	x.add(adminapi.Cause{Reason: adminapi.PartOutage, Text: "a node had crashed or saved no history"}, x.open.Within(credible(o.crashed)...))
}

func (x *explanation) blameHolders() {
	held := x.held.Within(x.open...)
	delays := make(map[uint64]spans.Set)
	for token, h := range x.holds {
		if delay := held.Within(spans.Between(h.From, h.Until)); len(delay) > 0 {
			delays[token] = delay
		}
	}
	tokens := slices.SortedFunc(maps.Keys(delays), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(delays[b].Length(), delays[a].Length()), cmp.Compare(a, b))
	})

	isSameJob := func(a, b uint64) bool { return jobOf(x.holds[a]) == jobOf(x.holds[b]) }
	for _, group := range grouped(tokens[:min(len(tokens), maxHolds)], isSameJob) {
		var holds []adminapi.PastHold
		var during spans.Set
		for _, token := range group {
			holds = append(holds, x.holds[token])
			during = during.Plus(delays[token]...)
		}
		if during.Length() > Resolution || len(x.causes) == 0 { // A moment's overlap deserves no blame.
			x.add(heldBy(holds), during)
		}
	}

	x.add(adminapi.Cause{Reason: adminapi.PartHeld, Text: "in use, by holders that are not listed"}, held.Within(x.open...).Over(Resolution))
}

// grouped puts equal elements together, in the order of each group's first.
func grouped[T any](list []T, equal func(a, b T) bool) (groups [][]T) {
	for _, element := range list {
		if i := slices.IndexFunc(groups, func(group []T) bool { return equal(group[0], element) }); i >= 0 {
			groups[i] = append(groups[i], element)
		} else {
			groups = append(groups, []T{element})
		}
	}
	return groups
}

// job is equal for the holds that one phrase describes.
type job struct {
	who    adminapi.Owner
	ending string
}

func jobOf(h adminapi.PastHold) job {
	if h.Holder.ClientName != "" { // Each run has another ID and port.
		h.Holder.Client, h.Holder.Address = "", ""
	}
	return job{h.Holder, endings[h.End]}
}

var endings = map[string]string{
	"kept": "kept after its run", "expired": "until its lease expired", "forced": "until it was force-released",
}

func heldBy(holds []adminapi.PastHold) adminapi.Cause {
	first := &holds[0]
	var details []string
	if len(holds) > 1 && countMembers(holds) == len(holds) {
		details = append(details, fmt.Sprintf("on %d members", len(holds)))
	} else if len(holds) > 1 {
		details = append(details, fmt.Sprintf("in %d holds", len(holds)))
	} else if first.Member != nil {
		details = append(details, "on "+adminapi.QuoteKey(first.Member.Raw()))
	}
	if !slices.ContainsFunc(holds, func(h adminapi.PastHold) bool { return h.Kind != adminapi.KindShared }) {
		details = append(details, "as a reader")
	}
	if ending := endings[first.End]; ending != "" {
		details = append(details, ending)
	}
	return adminapi.Cause{Reason: adminapi.PartHeld, Text: "held by", Who: &first.Holder, Detail: strings.Join(details, ", "), Holds: holds}
}

func countMembers(holds []adminapi.PastHold) int {
	members := make(map[string]bool)
	for _, h := range holds {
		if h.Member != nil {
			members[h.Member.Raw()] = true
		}
	}
	return len(members)
}

func (x *explanation) blameWaiters() {
	isSame := func(a, b waiter) bool {
		if a.who == nil || b.who == nil {
			return a.who == b.who
		}
		return *a.who == *b.who && a.wants.Text == b.wants.Text
	}
	for _, group := range grouped(x.ahead, isSame) {
		var all []spans.Span
		for _, w := range group {
			all = append(all, w.during...)
		}

		cause := adminapi.Cause{Reason: adminapi.PartBehind, Text: "other waiters went first"}
		if w := group[0]; w.who != nil {
			cause.Text, cause.Who = "queued behind", w.who
			cause.Detail = "which wanted " + w.wants.Text
		}
		during := x.open.Within(all...)
		if during.Length() > Resolution || len(x.causes) == 0 {
			x.add(cause, during)
		}
	}
}
