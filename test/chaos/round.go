//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// findings are what rounds have found.
type findings struct {
	rounds, calls, grants int
	// stalled counts the rounds in which nodes had no processor time, although no fault was
	// to stop them.
	stalled int
	// certain counts neighbours in queues whose order was certain.
	certain int
	faults  map[string]int
	// lost are the locks that ended before their holders wanted it, longest the longest
	// times in which a key had two holders, by the harm that the faults may do.
	lost    [twoActives + 1]int
	longest [twoActives + 1]time.Duration
	// recovery is the longest time from the end of the faults until the cluster was whole
	// and every client served.
	recovery time.Duration
	// idle is the longest time that the nodes took to give back what the clients had used.
	idle   time.Duration
	tokens tokens
}

func newFindings() *findings {
	return &findings{faults: make(map[string]int), tokens: make(tokens)}
}

// round plays a plan against clients that call, and returns what was wrong.
func (w *world) round(p *plan, found *findings) error {
	w.tb.Helper()
	w.seed = p.seed
	w.replicate(p.sync)
	w.cluster.AwaitWhole()
	stalls := w.stalls()
	callers, err := call(p.seed, w.cluster.Addrs(), w.dialAs)
	if err != nil {
		return err
	}
	defer callers.stop()
	if err := callers.awaitGrants(); err != nil {
		return fmt.Errorf("before anything has happened: %w", err)
	}
	p.play(w, w.cluster.AwaitWhole)
	over := callers.now()
	startAgain(w.cluster.Nodes) // one that started on a disk that was full may have ended
	w.cluster.AwaitWhole()
	whole := callers.now()
	err = callers.awaitGrants()
	found.recovery = max(found.recovery, callers.now()-over)
	callers.end()
	if err != nil {
		return fmt.Errorf("although the cluster is whole again: %w", err)
	}
	found.count(p, callers)
	harm := p.harm()
	if harm < twoActives && w.stalls() > stalls {
		harm = twoActives
		found.stalled++
	}
	if err := callers.check(harm, whole, found); err != nil {
		return err
	}
	checked := time.Now()
	w.cluster.AwaitIdle()
	found.idle = max(found.idle, time.Since(checked))
	return nil
}

func (f *findings) count(p *plan, c *callers) {
	f.rounds++
	f.calls += len(c.tenures)
	for _, a := range p.acts {
		f.faults[a.name]++
	}
}

// check holds the history against all rules.
func (c *callers) check(h harm, whole instant, found *findings) error {
	if len(c.failed) > 0 {
		return fmt.Errorf("%d calls failed, the first: %w", len(c.failed), c.failed[0])
	}
	byKey := c.grants()
	all := slices.Concat(slices.Collect(maps.Values(byKey))...)
	found.grants += len(all)
	if h == twoActives {
		for _, t := range all {
			t.deadline = c.lines.endAtGranter(t)
		}
	}
	fifo, certain := c.lines.checkFIFO()
	found.certain += certain
	for _, wrong := range []string{
		c.checkUpdates(), found.tokens.check(all), fifo, c.lines.checkRenewals(all), checkTokens(h, whole, all),
		found.checkLosses(h, all),
	} {
		if wrong != "" {
			return errors.New(wrong)
		}
	}
	for key, tenures := range byKey {
		wrong := checkKey(h, tenures)
		if wrong == "" {
			wrong = found.checkOverlaps(h, whole, tenures)
		}
		if wrong != "" {
			return fmt.Errorf("%s: %s\n%s", key, wrong, describe(tenures))
		}
	}
	return nil
}

// checkTokens: tokens grow over all reigns while there is one at a time, and so again once
// the cluster is whole.
func checkTokens(h harm, whole instant, all []*tenure) string {
	if h < twoActives {
		return checkOrder(all, 0)
	}
	for _, reign := range byReign(all) {
		if wrong := checkOrder(reign, 0); wrong != "" {
			return wrong
		}
	}
	return checkOrder(all, whole)
}

// checkKey: a key is one mutex over all reigns if no grant is lost.
func checkKey(h harm, tenures []*tenure) string {
	if h == harmless {
		return checkMutex(tenures)
	}
	for _, reign := range byReign(tenures) {
		if wrong := checkMutex(reign); wrong != "" {
			return wrong
		}
	}
	return ""
}

// checkLosses counts the locks that were lost, of which there may be none if the faults
// do no harm.
func (f *findings) checkLosses(h harm, all []*tenure) string {
	for _, t := range all {
		if (t.outcome != lost || t.overruns) && !t.unanswered {
			continue
		}
		f.lost[h]++
		if h == harmless {
			return fmt.Sprintf("a lock or its release was lost: %s", t)
		}
	}
	return ""
}

// checkOverlaps measures for how long a key had two holders. That must not be if the
// faults do no harm, nor for keys asked for once the cluster is whole again; and by the
// end of its lease each holder knows better.
func (f *findings) checkOverlaps(h harm, whole instant, tenures []*tenure) string {
	for _, o := range overlaps(tenures) {
		f.longest[h] = max(f.longest[h], o.lasted)
		if h == harmless || o.first.asked > whole || o.second.since+o.lasted > whole+usualLease {
			return o.String()
		}
	}
	return ""
}

func (t *tenure) String() string {
	return fmt.Sprintf("%s: client %d asked at %s, had token %d at %s, believed in it from %s until %s, %s at %s, lease until %s",
		t.key, t.client, t.asked, t.token, t.answered, t.since, t.believed, t.outcome, t.gone, t.deadline)
}

// described is how many lines of a key's history are shown.
const described = 200

func describe(tenures []*tenure) string {
	slices.SortFunc(tenures, func(a, b *tenure) int { return int(a.answered - b.answered) })
	var b strings.Builder
	for _, t := range tenures[max(0, len(tenures)-described):] {
		fmt.Fprintln(&b, t)
	}
	return b.String()
}

// String is a table for people.
func (f *findings) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d rounds, %d acquires, %d of them granted; the order was certain of %d neighbours in queues\n", f.rounds, f.calls, f.grants, f.certain)
	fmt.Fprintf(&b, "after the faults the cluster was whole and every client served within %s\n\n", f.recovery.Round(time.Millisecond))
	fmt.Fprintf(&b, "after a round the nodes were idle within %s\n\n", f.idle.Round(time.Millisecond))
	if f.stalled > 0 {
		fmt.Fprintf(&b, "%d rounds count as ones with two active nodes because this machine was too busy for the nodes\n\n", f.stalled)
	}
	b.WriteString("| what happened | times |\n|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(f.faults)) {
		fmt.Fprintf(&b, "| %s | %d |\n", name, f.faults[name])
	}
	b.WriteString("\n| what the faults of a round may do | locks lost | longest time with two holders of a key, as far as they knew |\n|---|---|---|\n")
	for h, name := range []string{harmless: "nothing", losesGrants: "lose the last grants", twoActives: "have two nodes active"} {
		if name == "" {
			continue
		}
		fmt.Fprintf(&b, "| %s | %d | %s |\n", name, f.lost[h], f.longest[h].Round(time.Millisecond))
	}
	return b.String()
}
