package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// This file checks the invariant true-history: the rule of package past, within the bounds stated there.

const (
	// maxAnswers is how many of a node's newest records are checked.
	maxAnswers = 300
	// blur is the history's resolution, and the rounding of its times to milliseconds.
	blur = past.Resolution + 2*time.Millisecond
	// roomBlur is how long the history may be wrong about whether a key had room. It excuses no wrong name.
	roomBlur = 250 * time.Millisecond
)

// openHistory gives a new process the history of its host, and makes the chronicle follow its role.
func (p *process) openHistory() {
	w, parts := p.host.w, p.node.Parts()
	if file := p.host.disk.history; file != nil {
		if err := parts.History.Restore(file); err != nil {
			w.fail("true-history", "%s cannot read its history: %v", p.host.name, err)
		}
	}

	tellHistory := parts.Shards.OnDemote
	parts.Shards.OnDemote = func() {
		tellHistory()
		if w.quorum != nil && p.reign != nil {
			w.chronicle.stepDowns = append(w.chronicle.stepDowns, stepDown{p.reign, w.now})
		}
	}

	tellNode := parts.State.OnSet
	p.decidingSince = ongoing
	parts.State.OnSet = func(s service.Status) {
		tellNode(s)
		if s.Mode == service.Deciding {
			p.decidingSince = min(p.decidingSince, w.now)
		} else {
			p.stopDeciding()
		}
		if s.Mode != service.Frozen && !p.dead {
			w.chronicle.followRole(p, s.Mode == service.Deciding)
		}
	}
}

// stopDeciding tells the chronicle that the process's service has ended, if it had begun.
func (p *process) stopDeciding() {
	if w := p.host.w; p.decidingSince != ongoing {
		w.chronicle.endService(p.decidingSince, w.now)
		p.decidingSince = ongoing
	}
}

// saveHistory saves the history of a process that is about to end.
func (p *process) saveHistory(planned bool) {
	if disk := p.host.disk; disk.broken || disk.full || disk.hangs || len(p.blocked) > 0 {
		disk.historyLost = true
	} else {
		disk.history = p.node.Parts().History.Export(planned)
	}
}

// answer is a record as an operator gets it.
type answer struct {
	adminapi.Record
	wants shards.Wants
}

// answers returns the records of the running nodes. complete reports whether no history is missing.
func (w *world) answers() (all []answer, complete bool) {
	nodes := make(map[string]*adminapi.Coverage)
	byKey := make(map[string][]adminapi.Record)
	everyNode, everyFile := true, true
	var running []*host
	for _, h := range w.hosts {
		everyFile = everyFile && !h.disk.historyLost
		if h.proc == nil || len(h.proc.blocked) > 0 {
			everyNode = everyNode && h.boots == 0
			continue
		}
		running = append(running, h)
		nodes[h.addr] = new(past.CoverageOf(h.proc.node.Coverage(), h.wall()))
	}

	for i, h := range running {
		// The first node is asked, and so speaks for all that do not answer.
		others := func(node string) bool { return i == 0 && nodes[node] == nil }
		nodes[h.addr].Copies = past.CopiesOf(h.proc.node.CopiedCoverage(others))
		for _, r := range h.proc.node.History(replication.HistoryQuery{Limit: maxAnswers, Others: others}).Records {
			if r.CopiedFrom() != "" {
				w.count(sometimesCopyChecked)
			}
			a := answer{past.RecordOf(r, func([]byte) bool { return true }), r.Wait().Wants}
			all = append(all, a)
			byKey[r.Key] = append(byKey[r.Key], a.Record)
			if a.wants.Key != r.Key {
				byKey[a.wants.Key] = append(byKey[a.wants.Key], a.Record)
			}
		}
	}

	outages := past.OutagesOf(nodes, everyNode)
	for i := range all {
		all[i].Causes = past.Explain(&all[i].Record, byKey[all[i].wants.Key], outages)
	}
	return all, everyNode && everyFile
}

// checkHistories compares all that the running nodes say about the past with the chronicle.
func (w *world) checkHistories() {
	if w.failure != nil {
		return
	}
	all, complete := w.answers()
	for i := range all {
		a := &all[i]
		if err := w.chronicle.check(a, complete); err != nil {
			w.fail("true-history", "%s %s of %s for %s %v: %v", a.Event, a.Outcome, nameIn(&a.Who), a.wants, virtual(a.From, a.Until), err)
		}
		for _, cause := range a.Causes {
			w.count(sometimesExplained[cause.Reason])
		}
		if a.IsForPool() {
			w.count(sometimesPoolWaitChecked)
		}
	}
}

// checkBeforeClockFault takes the last chance to check the times in the histories.
func (w *world) checkBeforeClockFault() {
	if !w.chronicle.clocksDiffer {
		w.checkHistories()
	}
}

var sometimesExplained = map[string]sometimes{
	adminapi.PartHeld: sometimesHolderBlamed, adminapi.PartBehind: sometimesWaiterBlamed,
	adminapi.PartOutage: sometimesOutageBlamed, adminapi.PartUnknown: sometimesCauseUnknown,
}

func nameIn(o *adminapi.Owner) string { return clientOf(o.Client, o.Address) }

func virtual(from, until time.Time) spans.Span {
	return spans.Span{From: from.Sub(epoch), Until: until.Sub(epoch)}
}

func timesOf(cause *adminapi.Cause) (times spans.Set) {
	for _, t := range cause.Times {
		times = times.Plus(virtual(t.From, t.Until))
	}
	return times
}

// check returns the first statement of an answer that is false. If the clocks differ from virtual time, it
// checks only names and sums.
func (c *chronicle) check(a *answer, complete bool) error {
	if a.Event != "wait" && a.Event != "skipped" {
		return nil
	}

	holds := slices.Concat(a.Holders, a.PoolHolders)
	waited := virtual(a.From, a.Until)
	if wrong := spans.Of(waited).Minus(c.waitsOf(a)...).Over(blur); len(wrong) > 0 && !c.clocksDiffer {
		return fmt.Errorf("it did not wait during %v", wrong)
	}

	open := spans.Of(waited)
	for _, cause := range a.Causes {
		times := timesOf(&cause)
		if len(times.Minus(waited)) > 0 || times.Length() != time.Duration(cause.For) {
			return fmt.Errorf("%q has the times %v, and the length %s", cause.Text, times, time.Duration(cause.For))
		}
		if wrong := c.refute(a, &cause, complete).Over(blur); len(wrong) > 0 && !c.clocksDiffer {
			return fmt.Errorf("%q (%+v, %s) for %v is wrong during %v", cause.Text, cause.Who, cause.Detail, times, wrong)
		}
		open = open.Minus(times...)
		holds = append(holds, cause.Holds...)
	}
	if open = open.Over(blur); len(open) > 0 {
		return fmt.Errorf("nothing accounts for %v", open)
	}

	for _, h := range holds {
		if err := c.checkHold(a.Raw(), &h); err != nil {
			return err
		}
	}
	return nil
}

// waitsOf returns when the client of an answer really waited for that key or pool.
func (c *chronicle) waitsOf(a *answer) (waits []spans.Span) {
	for _, s := range c.stays[a.wants.Key] {
		if s.token == 0 && s.client == nameIn(&a.Who) {
			waits = append(waits, s.Span)
		}
	}
	return waits
}

func (c *chronicle) checkHold(key string, h *adminapi.PastHold) error {
	if h.Member != nil {
		key = h.Member.Raw()
	}
	i := slices.IndexFunc(c.stays[key], func(s *stay) bool { return s.token == h.Token && s.client == nameIn(&h.Holder) })
	if i < 0 {
		return fmt.Errorf("%s never held %s with token %d", nameIn(&h.Holder), key, h.Token)
	}
	said, truth := virtual(h.From, h.Until), c.stays[key][i].Span
	if len(spans.Of(said).Minus(truth).Over(blur)) > 0 && !c.clocksDiffer {
		return fmt.Errorf("%s held %s with token %d during %v, not %v", nameIn(&h.Holder), key, h.Token, truth, said)
	}
	return nil
}

// refute returns the times of a cause at which it is wrong.
func (c *chronicle) refute(a *answer, cause *adminapi.Cause, complete bool) spans.Set {
	times, waited := timesOf(cause), virtual(a.From, a.Until)
	full := c.withoutRoom(membersOf(a.wants), a.wants.Limit, max(1, a.wants.Take), waited)
	recorded := time.Unix(0, int64(a.ID)).Sub(epoch) //nolint:gosec // it is a time
	// A node that was the only active one has seen the holders, and must not blame anything else.
	overlooked := times.Within(full...).Within(c.undisputed(recorded)...)
	if a.IsForPool() {
		overlooked = overlooked.Within(c.poolFollowed(a.wants.Key, recorded)...)
	}
	overlooked = overlooked.Over(roomBlur)

	switch cause.Reason {
	case adminapi.PartHeld:
		return times.Minus(full...).Over(roomBlur).Plus(withoutHold(cause)...)
	case adminapi.PartBehind:
		// A holder that a merge removes leaves no trace, so its member of a pool seems to have had room. The
		// history then blames an earlier waiter that wanted several members. That waiter must still have been ahead.
		if a.IsForPool() {
			overlooked = overlooked.Minus(c.evictedHolds(membersOf(a.wants))...)
		}
		return times.Minus(c.timeBehind(a, cause.Who)...).Plus(overlooked...)
	case adminapi.PartOutage:
		return slices.DeleteFunc(times, func(s spans.Span) bool {
			return !complete || !slices.ContainsFunc(c.grants, func(at time.Duration) bool { return s.From+blur < at && at < s.Until-blur })
		})
	}
	return overlooked.Minus(c.evictedHolds(membersOf(a.wants))...).Minus(c.earlierTerms(recorded)...)
}

// withoutHold returns the times at which a cause blames a holder, and lists no hold of that client.
func withoutHold(cause *adminapi.Cause) spans.Set {
	if cause.Who == nil {
		return nil
	}
	times := timesOf(cause)
	for _, h := range cause.Holds {
		if nameIn(&h.Holder) == nameIn(cause.Who) {
			times = times.Minus(virtual(h.From, h.Until))
		}
	}
	return times
}

// membersOf returns a pool's members, or the key itself.
func membersOf(w shards.Wants) (keys []string) {
	if w.Take == 0 {
		return []string{w.Key}
	}
	for _, m := range wire.MembersNamedBy([]byte(w.Key)) {
		keys = append(keys, string(m.Key))
	}
	return keys
}

// timeBehind returns when a client had a waiter that went before an acquire. If who is nil, any other
// client's waiter counts, because it can pass one that is slow to take its offer.
func (c *chronicle) timeBehind(a *answer, who *adminapi.Owner) spans.Set {
	members, queued := membersOf(a.wants), virtual(a.From, a.Until).From
	isMember := func(key string) bool { return a.IsForPool() && slices.Contains(members, key) }

	var ahead []spans.Span
	for key, stays := range c.stays {
		competes := key == a.wants.Key || isMember(key) || slices.ContainsFunc(membersOf(shards.Wants{Key: key, Take: 1}), isMember)
		for _, s := range stays {
			isMeant := s.client != nameIn(&a.Who)
			if who != nil {
				goesFirst := isMember(key) || s.From < queued+time.Millisecond
				isMeant = goesFirst && s.client == nameIn(who)
			}
			if s.token == 0 && competes && isMeant {
				ahead = append(ahead, s.Span)
			}
		}
	}
	return spans.Of(ahead...)
}
