package requestlock

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/effort"
)

// A seed fixes the events and their times. The order of goroutines within one instant still varies, as does the
// choice among equal back ends, so the checks hold for any of them.
func TestQueueKeepsLimitOrderAndDeadlinesUnderRandomEvents(t *testing.T) {
	runTrials(t, false)
}

func TestEachGrantHasItsOwnRequestsNoteUnderRandomEvents(t *testing.T) { runTrials(t, true) }

func runTrials(t *testing.T, notes bool) {
	startCaddy(t)
	for seed := range effort.Of[uint64](20, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			o := fleetOptions{limit: 1 + random.IntN(2), maxQueue: 4 * random.IntN(2), wait: 8 * time.Second, dynamic: random.IntN(3) == 0}
			o.notes = notes
			runFleet(t, o, "a b", func(f *fleet) { newTrial(f, random).run() })
		})
	}
}

// trial is the run of one seed.
type trial struct {
	*fleet
	faults
	random *rand.Rand
	// routes is how many routes of each process get jobs.
	routes int
	// left has the time at which each caller left.
	left map[*job]time.Time
	// idleSince has the time from which each back end has had room for a job that waits.
	idleSince map[string]time.Time
	// cuts has the times at which the node was cut off.
	cuts []time.Time
}

// faults are the kinds of event in a trial, besides arrivals and leavers. Each trial has only some, because the
// queue promises more without them.
type faults struct{ reloads, logins, retries, newLists, backEndOutages, nodeOutages bool }

// cutEffect is how long an outage of the node can be felt. A slot whose release was lost stays taken for a lease.
const cutEffect = testLease + 10*time.Second

func newTrial(f *fleet, random *rand.Rand) *trial {
	tr := &trial{fleet: f, random: random, left: make(map[*job]time.Time), idleSince: make(map[string]time.Time)}
	tr.faults = faults{
		reloads: tr.oneIn(2), logins: tr.oneIn(3), retries: tr.oneIn(2),
		newLists: tr.oneIn(3), backEndOutages: tr.oneIn(2), nodeOutages: tr.oneIn(6),
	}
	tr.routes = 1 + random.IntN(2)
	f.onWork = tr.checkWork
	f.logf("%+v, %+v, %d routes", f.fleetOptions, tr.faults, tr.routes)
	return tr
}

func (tr *trial) oneIn(n int) bool { return tr.random.IntN(n) == 0 }

// upTo returns a random duration that is not rounded, so that no two events fall on one instant.
func (tr *trial) upTo(limit time.Duration) time.Duration {
	return time.Duration(1 + tr.random.Int64N(int64(limit)))
}

func (tr *trial) run() {
	for range 120 {
		time.Sleep(tr.upTo(time.Second))
		tr.locked(tr.checkIdling)
		tr.step()
		synctest.Wait()
	}
	tr.ended.Wait()
	for _, j := range tr.jobs {
		tr.checkEnd(j)
	}
}

func (tr *trial) step() {
	switch n := tr.random.IntN(40); {
	case n < 20:
		tr.arrive()
	case n < 23 && len(tr.jobs) > 0:
		tr.leave(tr.jobs[max(0, len(tr.jobs)-1-tr.random.IntN(6))])
	case n >= 23 && n < 27 && tr.reloads:
		tr.reload(tr.random.IntN(2))
	case n >= 27 && n < 29 && tr.newLists:
		tr.list([]string{"a", "a b", "b c", "a b c"}[tr.random.IntN(4)])
	case n >= 29 && n < 33 && tr.backEndOutages:
		tr.takeDown([]string{"a", "b"}[tr.random.IntN(2)], tr.upTo(10*time.Second))
	case n == 33 && tr.nodeOutages && !tr.feelsCut(time.Now()):
		tr.locked(func() { tr.cuts = append(tr.cuts, time.Now()) })
		tr.cutOff(tr.upTo(8 * time.Second))
	}
}

func (tr *trial) arrive() {
	j := job{process: tr.random.IntN(3) / 2, route: tr.random.IntN(tr.routes), work: tr.upTo(time.Duration(tr.limit) * 5 * time.Second)}
	if tr.retries && tr.oneIn(3) {
		j.failures, j.work = 1, tr.upTo(time.Second)
	}
	if tr.logins && tr.oneIn(2) {
		j.login = tr.upTo(2 * returnPatience)
	}
	tr.send(j)
}

func (tr *trial) leave(j *job) {
	tr.logf("the caller of job %d leaves", j.id)
	tr.locked(func() {
		if tr.left[j].IsZero() {
			tr.left[j] = time.Now()
		}
	})
	j.leave()
}

func (tr *trial) errorf(format string, args ...any) {
	tr.t.Errorf("%v: WRONG: %s", time.Since(tr.began), fmt.Sprintf(format, args...))
}

func (tr *trial) feelsCut(at time.Time) bool {
	return slices.ContainsFunc(tr.cuts, func(cut time.Time) bool { return !at.Before(cut) && at.Sub(cut) < cutEffect })
}

func (tr *trial) workingAt(addr string) (count int) {
	for _, j := range tr.jobs {
		if j.backEnd == addr {
			count++
		}
	}
	return count
}

// checkWork checks a job that has just reached a back end.
func (tr *trial) checkWork(j *job) {
	addr := j.backEnd
	delete(tr.idleSince, addr)
	if working := tr.workingAt(addr); working > tr.limit {
		tr.errorf("limit: %s has %d jobs", addr, working)
	}
	isReloading := time.Now().Equal(tr.listedAt) // The processes get a new list one after the other.
	if !tr.isUp(addr) && !isReloading && !tr.feelsCut(time.Now()) {
		tr.errorf("health: job %d went to %s, which is down or not listed", j.id, addr)
	}
	if !tr.left[j].IsZero() {
		tr.errorf("leaver: job %d went to %s without its caller", j.id, addr)
	}
	if time.Since(j.queued) > tr.longestWait(j, time.Now()) {
		tr.errorf("deadline: job %d has waited for %v", j.id, time.Since(j.queued))
	}

	// Several jobs can begin in one instant, in any order.
	time.AfterFunc(time.Nanosecond, func() { tr.locked(func() { tr.checkOrder(j, addr) }) })
}

// checkOrder checks that a job has not taken a back end from an earlier one. The order holds within a
// route. It holds across routes, processes and notes unless jobs have had to queue again.
func (tr *trial) checkOrder(j *job, addr string) {
	if tr.feelsCut(time.Now()) {
		return
	}
	requeues := tr.logins || tr.retries || tr.newLists || tr.backEndOutages
	for _, earlier := range tr.jobs[:j.id] {
		sameRoute := earlier.process == j.process && earlier.route == j.route
		// A job takes the grant of another route only if it could use that back end when it last looked.
		hasChanged := slices.Contains(earlier.failedAt, addr) || earlier.queued.Before(tr.downUntil[addr])
		if tr.routes > 1 && hasChanged {
			continue
		}
		if earlier.wants(addr) && ((sameRoute && !tr.notes) || !requeues) {
			tr.errorf("order: job %d took %s before job %d", j.id, addr, earlier.id)
		}
	}
}

// wants reports whether the job waits, knows of a back end, and does not avoid it.
func (j *job) wants(addr string) bool {
	knows := !j.fleet.dynamic || j.queued.After(j.fleet.listedAt)
	avoids := slices.Contains(j.failedAt, addr) && time.Since(j.queued) <= avoidTime
	return j.waiting && knows && !avoids
}

// checkIdling checks that no back end has room for long while jobs want it.
func (tr *trial) checkIdling() {
	for _, addr := range []string{"a", "b", "c"} {
		wanted := slices.ContainsFunc(tr.jobs, func(j *job) bool { return j.wants(addr) })
		if !wanted || !tr.isUp(addr) || tr.workingAt(addr) == tr.limit || tr.feelsCut(time.Now()) {
			delete(tr.idleSince, addr)
			continue
		}

		if tr.idleSince[addr].IsZero() {
			tr.idleSince[addr] = time.Now()
		}
		if idled := time.Since(tr.idleSince[addr]); idled >= tr.longestIdling() {
			tr.errorf("idling: %s has had room for %v", addr, idled)
		}
	}
}

// longestIdling adds up the delays that the trial's faults may cause.
func (tr *trial) longestIdling() (total time.Duration) {
	const recheck = 1500 * time.Millisecond // The node asks its first waiter for the limits at least so often.
	if tr.reloads {
		total += requeueTime
	}
	if tr.retries || tr.backEndOutages || tr.newLists {
		total += recheck
	}
	if tr.retries {
		total += 2 * avoidTime
	}
	if tr.logins {
		total += 4 * returnPatience
	}
	return total
}

// longestWait returns how long the job's latest wait may take, if it ends at the given time.
func (tr *trial) longestWait(j *job, end time.Time) time.Duration {
	longest := tr.wait + j.away + 100*time.Millisecond
	if tr.logins {
		longest += 2 * returnPatience
	}
	if tr.feelsCut(end) {
		longest += 6 * time.Second // The client looks for a server.
	}
	return longest
}

// checkEnd checks the cause and the time of a refusal.
func (tr *trial) checkEnd(j *job) {
	waited := j.ended.Sub(j.queued)
	onTime := waited >= tr.wait && waited <= tr.longestWait(j, j.ended)
	var right bool
	switch j.outcome {
	case outcomeGranted:
		right = true
	case "timeout":
		right = onTime
	case "no_upstream":
		right = onTime && (tr.backEndOutages || tr.newLists)
	case "caller_left":
		right = waited == 0 || j.ended.Sub(tr.left[j]) <= j.away || tr.feelsCut(j.ended)
	case "max_queue":
		right = tr.maxQueue > 0 && len(j.failedAt) == 0 && (waited == 0 || tr.backEndOutages || tr.feelsCut(j.ended))
	case "unavailable":
		right = tr.feelsCut(j.ended)
	}
	if !right {
		tr.errorf("refusal: job %d got %q after %v", j.id, j.outcome, waited)
	}
}
