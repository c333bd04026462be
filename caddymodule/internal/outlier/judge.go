// Package outlier decides which upstreams of a pool are out. It has no clock, mutex or I/O.
//
// An upstream that fails at once is always free, so it would turn a whole queue into errors. Caddy's passive
// checks do not suit, because all sites share their count, and they do not see successes.
//
// A failure ejects an upstream only if all of these hold:
//
//   - Its successes do not make up for its failures. So an occasional bad request ejects nobody.
//   - It has failed lately, too, or has just been out.
//   - Another upstream has lately failed less than half as often. Otherwise they probably share the cause, such
//     as a database, and will recover together. So failures never eject all upstreams.
package outlier

import (
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// A failure adds failureDebt to an upstream's debt, and a success pays off 1. If a success paid off much
	// more, an upstream would stay that fails all prompts, but serves cheap routes such as /models.
	failureDebt = 8
	// toleratedDebt covers the three tries that SDKs give one bad request. It covers no more, because every
	// proxy counts by itself.
	toleratedDebt = 3 * failureDebt
	// maxDebt keeps a long outage from counting more than a short one.
	maxDebt = toleratedDebt + failureDebt
	// ejectionTime is how long a repaired upstream can idle. It does not grow, because a model server fails for
	// minutes while it loads. Each return of a broken upstream fails a request in every proxy.
	ejectionTime = 8 * time.Second
	// halfLife is the age at which a failure counts half when upstreams are compared.
	halfLife = 4 * time.Second
	// After quietTime in the pool without a failure, none counts as recent. An upstream that has just been
	// repaired has no success yet, so only time can show that it fails less than a broken one.
	quietTime = 8 * time.Second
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
	// failures is what recentFailures returned at the time of the last failure.
	failures   float64
	lastFailed time.Time
	// The upstream was last out from since to until. Attempts that began before since prove nothing.
	since, until time.Time
	// down reports whether the upstream is out because it cannot serve at all. Requests then rather wait.
	down bool
	// probed is zero unless the upstream is down for a failed connection.
	probed time.Time
}

// recentFailures counts the upstream's failures, with less weight for older ones.
func (r record) recentFailures(now time.Time) float64 {
	age := now.Sub(r.lastFailed)
	if age > quietTime && now.Sub(r.until) > quietTime {
		return 0
	}
	return r.failures * math.Exp2(-age.Seconds()/halfLife.Seconds())
}

func (r record) isDown(now time.Time) bool { return r.down && now.Before(r.until) }

// set stores the record of an upstream that has just failed.
func (j Judge) set(now time.Time, addr string, r record) {
	if _, known := j[addr]; !known {
		maps.DeleteFunc(j, func(_ string, old record) bool { return now.Sub(old.lastFailed) > memory })
	}
	r.lastFailed = now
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
	switch {
	case a.Began.Before(r.since), suspended:
		return Verdict{}
	case a.Result == Succeeded && !hasFailed:
		return Verdict{}
	case a.Result == Succeeded:
		j[a.Addr] = record{debt: max(0, r.debt-1), failures: r.failures, lastFailed: r.lastFailed}
		return Verdict{Returned: !r.since.IsZero()}
	case a.Result == Unreachable:
		j.set(now, a.Addr, record{since: now, until: now.Add(probeTime), down: true, probed: now})
		return Verdict{Unreachable: r.probed.IsZero()}
	}

	earlier := r.recentFailures(now)
	r.failures = earlier + 1
	r.debt = min(maxDebt, r.debt+failureDebt)
	j.set(now, a.Addr, r)

	keepsFailing := r.debt > toleratedDebt && earlier > 0
	if !keepsFailing || now.Before(r.until) || !j.standsOut(now, a.Addr, pool) {
		return Verdict{}
	}

	// The debt stays, so one more failure ejects the upstream again.
	j.set(now, a.Addr, record{debt: r.debt, failures: r.failures, since: now, until: now.Add(ejectionTime)})
	return Verdict{Ejection: ejectionTime}
}

// standsOut reports whether another upstream of pool can serve, and has lately failed less than half as often.
func (j Judge) standsOut(now time.Time, addr string, pool []string) bool {
	own := j[addr].recentFailures(now)
	return slices.ContainsFunc(pool, func(other string) bool {
		failures := j[other].recentFailures(now)
		if failures > 0 {
			failures += 0.5 // Small counts differ by chance.
		}
		return !j[other].isDown(now) && own > 2*failures
	})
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
