package api

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/replication"
)

const (
	// limitShownFor is how long a limit stays in the status after its last rejection.
	limitShownFor = time.Hour
	// The most deadlocks in the status.
	maxDeadlocks = 20
)

func limitsReached(all []replication.ReachedLimit, now time.Time) []adminapi.ReachedLimit {
	list := []adminapi.ReachedLimit{}
	for _, l := range all {
		if l.Refused > 0 && now.Sub(l.Last) <= limitShownFor {
			list = append(list, adminapi.ReachedLimit{Limit: l.Name, Refused: l.Refused, Last: l.Last.UTC().Truncate(time.Second), Advice: l.Advice})
		}
	}
	slices.SortStableFunc(list, func(a, b adminapi.ReachedLimit) int { return b.Last.Compare(a.Last) })
	return list
}

// deadlocks returns the circles in which the operator may see every key.
func (v *view) deadlocks(circles []replication.Deadlock) []adminapi.Deadlock {
	list := []adminapi.Deadlock{}
	hidden := func(w replication.BlockedWait) bool { return !v.Includes([]byte(w.Key)) }
	for _, c := range circles {
		if len(list) == maxDeadlocks || slices.ContainsFunc(c.Waits, hidden) {
			continue
		}
		d := adminapi.Deadlock{Lasted: adminapi.Seconds(c.Lasted)}
		for _, w := range c.Waits {
			d.Waits = append(d.Waits, adminapi.BlockedWait{Key: adminapi.KeyOf(w.Key), Waiter: ownerOf(w.Waiter), Holder: ownerOf(w.Holder)})
		}
		list = append(list, d)
	}
	return list
}

func (v *view) monitored(keys []replication.MonitoredKey, now time.Time) []adminapi.MonitoredKey {
	list := []adminapi.MonitoredKey{}
	for _, k := range keys {
		if !v.Includes([]byte(k.Key)) {
			if !v.operator.IsClient || k.DeclaredBy == "" || k.DeclaredBy != v.operator.Name {
				continue
			}
			// A team that has lost the key must learn that its job has stopped. A run after its last
			// declaration may be another team's, so then it sees only what it has declared.
			if k.LastGrant.After(k.DeclaredAt) {
				k = replication.MonitoredKey{Key: k.Key, Interval: k.Interval, Since: k.DeclaredAt, Declared: true}
			}
		}
		m := adminapi.MonitoredKey{Key: adminapi.KeyOf(k.Key), Since: k.Since.Truncate(time.Millisecond), Interval: adminapi.Seconds(k.Interval)}
		if !k.LastGrant.IsZero() {
			m.LastGrant = new(k.LastGrant.Truncate(time.Millisecond))
		}
		m.LastSuccess, m.LastFailure = k.LastSuccess, k.LastFailure
		m.Failing, m.ExitCode = k.Failing(), k.ExitCode
		m.Result = k.Result
		m.Declared = k.Declared
		m.Overdue = jobstate.IsOverdue(&m, now)
		list = append(list, m)
	}
	return list
}
