// Package outlier decides which upstreams of a pool are out. It has no clock, mutex or I/O.
//
// An upstream that fails at once is always free, so it would turn a whole queue into errors. Caddy's passive
// checks do not suit, because all sites share their count, and they do not see successes.
//
// The judge ejects an upstream only if both of these hold:
//
//   - The upstream has failed at least four requests, and has served too few others to pay off that debt. So
//     the judge keeps a healthy upstream that meets an occasional bad request.
//   - The upstream has lately failed much more often than the others. Upstreams that fail equally often probably
//     share a cause, such as a database, and will recover together. So the judge never ejects all of them.
package outlier

import (
	"maps"
	"slices"
	"time"
)

const (
	// A failure adds failureDebt to an upstream's debt, and a success pays off 1. So the debt shrinks if 2% of
	// the requests fail. It grows if all prompts fail, even among many cheap requests such as polls.
	failureDebt = 30
	// toleratedDebt covers the three tries that SDKs give one bad request. It covers no more, because every
	// proxy counts by itself.
	toleratedDebt = 3 * failureDebt
	// maxDebt keeps a long outage from counting more than a short one.
	maxDebt = toleratedDebt + failureDebt
	// window is how long a failure counts, and so how long a repaired upstream can idle. It does not grow,
	// because a model server fails for minutes while it loads.
	window = 8 * time.Second
	// probeTime ends the probes, which never succeed if only a forward proxy can reach the address.
	probeTime = time.Minute
	// ProbeInterval is the time between two probes of an unreachable upstream.
	ProbeInterval = time.Second
	// memory is how long a record is kept at least. Dynamic upstreams vanish without notice.
	memory = 5 * time.Minute
)

// Judge has a record for each address that has failed.
type Judge map[string]record

type record struct {
	debt int
	// failures has the times of the latest failures, oldest first.
	failures []time.Time
	changed  time.Time
	// The upstream was last out from since to until.
	since, until time.Time
	// down reports whether the upstream is out because it cannot serve at all. Requests then rather wait.
	down bool
	// probed is zero unless the upstream is down for a failed connection.
	probed time.Time
}

// recentFailures returns the failures within the window.
func (r record) recentFailures(now time.Time) []time.Time {
	first, _ := slices.BinarySearchFunc(r.failures, now.Add(-window+1), time.Time.Compare)
	return r.failures[first:]
}

func (r *record) addFailure(began, now time.Time) {
	// A window without a failure clears the debt. It must lie before the attempt, because a timeout can take
	// longer than a window. An upstream that has not succeeded since it was out keeps its debt, because other
	// proxies may have had all its slots meanwhile.
	wasOut := !r.since.IsZero()
	if !wasOut && len(r.recentFailures(began)) == 0 && began.Sub(r.until) > window {
		r.debt = 0
	}
	r.debt = min(maxDebt, r.debt+failureDebt)
	r.failures = append(r.recentFailures(now), now)

	switch {
	case r.isEjected(now):
		// The attempt has outlasted the ejection's start, or its route has no better upstream.
		r.until = now.Add(window)
	case wasOut && !began.Before(r.until) && now.Sub(r.until) <= window:
		// A failure soon after a return counts twice, so that it ejects the upstream at once. Otherwise each
		// return of a broken upstream would fail two requests in every proxy.
		r.failures = append(r.failures, now)
	}
}

// afterSuccess returns the record of an upstream that serves again.
func (r record) afterSuccess() record {
	next := record{debt: max(0, r.debt-1), failures: r.failures, changed: r.changed}
	if !r.down {
		next.until = r.until // addFailure must not take the ejection for a window without failures.
	}
	return next
}

func (r record) isDown(now time.Time) bool { return r.down && now.Before(r.until) }

func (r record) isEjected(now time.Time) bool { return !r.down && now.Before(r.until) }

func (j Judge) set(now time.Time, addr string, r record) {
	if _, known := j[addr]; !known {
		maps.DeleteFunc(j, func(_ string, old record) bool { return now.Sub(old.changed) > memory })
	}
	r.changed = now
	j[addr] = r
}

// Result is how an attempt at an upstream has ended.
type Result int

// Unreachable means that the attempt got no connection.
const (
	Succeeded Result = iota
	Failed
	Unreachable
)

// Attempt is one try of a request at an upstream.
type Attempt struct {
	Addr   string
	Began  time.Time
	Result Result
}

// Verdict is the news that follows from a result, if any.
type Verdict struct {
	// Returned marks the first success of an upstream that was out, and Unreachable its first failed connection.
	Returned, Unreachable bool
	Ejection              time.Duration
}

// Record judges an attempt at an upstream of pool.
func (j Judge) Record(now time.Time, a Attempt, pool []string) Verdict {
	r, hasFailed := j[a.Addr]
	suspended := r.isDown(now) && r.probed.IsZero()
	// An attempt from before the upstream went out proves nothing, unless it shows that the failures go on.
	failuresGoOn := a.Result == Failed && !r.down
	outdated := a.Began.Before(r.since) && !failuresGoOn
	switch {
	case outdated, suspended:
		return Verdict{}
	case a.Result == Succeeded && !hasFailed:
		return Verdict{}
	case a.Result == Succeeded && r.isEjected(now):
		return Verdict{} // A route that has no other upstream goes on using this one, perhaps for other work.
	case a.Result == Succeeded:
		j[a.Addr] = r.afterSuccess()
		return Verdict{Returned: !r.since.IsZero()}
	case a.Result == Unreachable:
		j.set(now, a.Addr, record{since: now, until: now.Add(probeTime), down: true, probed: now})
		return Verdict{Unreachable: r.probed.IsZero()}
	}

	r.addFailure(a.Began, now)
	j.set(now, a.Addr, r)
	if r.debt <= toleratedDebt || now.Before(r.until) || !j.standsOut(now, a.Addr, pool) {
		return Verdict{}
	}
	j.set(now, a.Addr, record{debt: r.debt, failures: r.failures, since: now, until: now.Add(window)})
	return Verdict{Ejection: window}
}

// standsOut reports whether an upstream has lately failed much more often than the others of pool that can serve.
//
// Bad requests fail wherever they go, so the bar rises with the failures of the best upstream, which always
// stays. It also rises with the number of upstreams that would be out.
func (j Judge) standsOut(now time.Time, addr string, pool []string) bool {
	own := len(j[addr].recentFailures(now))
	fewest, asBad := own, 1
	for _, other := range pool {
		if other == addr || j[other].isDown(now) {
			continue
		}
		failures := len(j[other].recentFailures(now))
		fewest = min(fewest, failures)
		if failures >= own {
			asBad++
		}
	}
	return own >= 2*asBad*(fewest+1)
}

// Suspend keeps an upstream out for some time, even if it is the last.
func (j Judge) Suspend(now time.Time, addr string, length time.Duration) {
	j.set(now, addr, record{since: now, until: now.Add(length), down: true})
}

// Inherit keeps the upstreams out that another judge has out. It takes no other records, because a judge that
// never hears of an upstream's successes would hand its old failures back at the next reload.
func (j Judge) Inherit(now time.Time, other Judge) {
	for addr, r := range other {
		if now.Before(r.until) {
			r.failures = slices.Clone(r.failures)
			j[addr] = r
		}
	}
}

// Reconnect records that an upstream has accepted a connection.
func (j Judge) Reconnect(now time.Time, addr string) {
	if r := j[addr]; !r.probed.IsZero() {
		r.until = now
		j[addr] = r
	}
}

// Admit returns the addresses of a pool that may get requests, and those that the caller must probe now.
func (j Judge) Admit(now time.Time, pool []string) (admitted, toProbe []string) {
	for _, addr := range pool {
		r := j[addr]
		switch {
		case !now.Before(r.until):
			admitted = append(admitted, addr)
		case !r.down && !j.standsOut(now, addr, pool):
			admitted = append(admitted, addr)
		case !r.probed.IsZero() && now.Sub(r.probed) >= ProbeInterval:
			r.probed = now
			j[addr] = r
			toProbe = append(toProbe, addr)
		}
	}
	return admitted, toProbe
}
