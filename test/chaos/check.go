//go:build linux

package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/caddylock/caddylock/test/workload"
)

// check checks the history of a round. recovered is when the cluster was back in sync, and seen
// holds the tokens of its earlier rounds.
func (c *callers) check(h harm, recovered instant, seen workload.Tokens, found *findings) error {
	if len(c.failed) > 0 {
		return fmt.Errorf("%d calls failed, the first: %w", len(c.failed), c.failed[0])
	}
	if n := c.lostWhileAcquiring.Load(); n > 0 && h == harmless {
		return fmt.Errorf("%d calls lost one key while they waited for another", n)
	}
	byKey := c.grantsByKey()
	all := slices.Concat(slices.Collect(maps.Values(byKey))...)
	found.grants += len(all)
	if h == twoActives {
		for _, a := range all {
			a.deadline = c.traffic.endAtGranter(a)
		}
	}
	orderedPairs, fifoErr := c.traffic.checkFIFO()
	found.orderedPairs += orderedPairs
	if err := cmp.Or(
		c.checkUpdates(), checkUnique(seen, all), fifoErr, c.traffic.checkRenewals(all),
		checkTokens(h, recovered, all), found.checkLosses(h, all),
	); err != nil {
		return err
	}
	for key, attempts := range byKey {
		found.countSharing(attempts)
		if err := cmp.Or(checkKey(h, attempts), found.checkOverlaps(h, recovered, attempts)); err != nil {
			return fmt.Errorf("%s: %w\n%s", key, err, describe(attempts))
		}
	}
	return nil
}

// checkTokens checks that tokens increase across terms. While two nodes may be active, they need to
// increase only within each term.
func checkTokens(h harm, recovered instant, all []*attempt) error {
	if h < twoActives {
		return checkOrder(all, 0)
	}
	for _, term := range byTerm(all) {
		if err := checkOrder(term, 0); err != nil {
			return err
		}
	}
	return checkOrder(all, recovered)
}

// checkKey checks that a key keeps its limits across terms, or within each term if grants may
// have been lost.
func checkKey(h harm, attempts []*attempt) error {
	if h.keepsGrants() {
		return checkHolders(attempts)
	}
	for _, term := range byTerm(attempts) {
		if err := checkHolders(term); err != nil {
			return err
		}
	}
	return nil
}

// checkLosses counts lost locks. A harmless round must have none. If the round keeps grants, a
// lock may be lost only after its lease has ended.
func (f *findings) checkLosses(h harm, all []*attempt) error {
	for _, a := range all {
		if (a.outcome != lost || a.overruns) && !a.unanswered {
			continue
		}
		f.lost[h]++
		if h == harmless {
			return fmt.Errorf("a lock or its release was lost: %s", a)
		}
		if h.keepsGrants() && a.outcome == lost && a.releaseEnd < a.deadline {
			return fmt.Errorf("a lock was lost before its lease ended: %s", a)
		}
	}
	return nil
}

// checkOverlaps records for how long a key had too many holders. An overlap is a violation in a
// round that keeps grants, between locks acquired after the recovery, and more than a lease after it.
func (f *findings) checkOverlaps(h harm, recovered instant, attempts []*attempt) error {
	for _, o := range overlaps(attempts) {
		f.longestOverlap[h] = max(f.longestOverlap[h], o.duration)
		if h.keepsGrants() || o.first.acquireStart > recovered || o.second.heldFrom+o.duration > recovered+defaultLease {
			return errors.New(o.String())
		}
	}
	return nil
}
