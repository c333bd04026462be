// Package jobstate has the rules that give a monitored job its state. It has no clock and no I/O.
//
//  1. The key is the job. Every grant of it starts a run, whether or not its holder declares the job.
//  2. A holder can say that it has not started, as when it lacks another key. Its grant is then no run,
//     until that holder declares the job or reports a success or a failure.
//  3. A job is overdue if more than its interval has passed since its last run started. Before the
//     first run, the time counts from when the monitoring began.
//  4. A job is failing after a reported failure, until a reported success or an expiry.
//  5. It is also failing after an expiry, until the next run ends. A success is not needed, because some
//     clients never report one.
//  6. A detached job has no client that renews its lease, and may let it expire on purpose. Its expiry is
//     a failure only if it normally releases its key.
//  7. Ends count in the order of their runs' grants. So among the runs of a shared key that have ended,
//     the one that started last decides, even if another ends after it.
//  8. Two nodes can see different ends of one run. A failover may lose its release, and a node that is cut
//     off hears no renewals. The job's own report then counts, or else the first end. A node takes a
//     report only from a holder, so a job that has lost its lock cannot undo the expiry.
//  9. Only the active node can call a job well, because nothing tells how old another node's copy is. In a doubt
//     it may have lost runs too, so it needs news of the job from after the loss. Otherwise the state is not
//     known. That raises no alert, because a doubt can last a day and would alert every team.
package jobstate

import (
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// IsOverdue applies rule 3.
func IsOverdue(k *adminapi.MonitoredKey, now time.Time) bool {
	last := k.Since
	if k.LastGrant != nil {
		last = *k.LastGrant
	}
	return k.Interval > 0 && now.Sub(last) > time.Duration(k.Interval)
}

// Name returns the state that users see.
func Name(k *adminapi.MonitoredKey) string {
	switch {
	case k.Overdue:
		return "overdue"
	case k.Failing:
		return "failing"
	case k.LastGrant == nil:
		return "no run yet"
	case k.Result != "ok":
		return "outcome unknown"
	case k.Interval == 0:
		return "ran"
	}
	return "on time"
}

// NotKnown is the state of a job that looks well to a node which may have missed its failure.
const NotKnown = "not known"

// MarkNotKnown applies rule 9 to jobs that have their states. from is the status of the node that has told of them.
func MarkNotKnown(jobs []adminapi.MonitoredKey, from *adminapi.Status) {
	for i := range jobs {
		job := &jobs[i]
		mayLackRuns := from.Role != "active" || (from.Doubt != nil && lastNews(job).Before(from.Doubt.Since))
		if mayLackRuns && job.Severity == "" {
			job.State = NotKnown
		}
	}
}

// lastNews returns the time of the event that a job's state rests on, or zero. A run that has only started
// does not confirm an earlier success, because a failure may have come between them.
func lastNews(k *adminapi.MonitoredKey) time.Time {
	switch {
	case k.Result == "ok":
		return k.LastSuccess
	case k.LastGrant != nil:
		return *k.LastGrant
	}
	return time.Time{}
}
