// Package outlier decides which upstreams of a pool are out, after the model of Envoy's outlier detection. It has
// no clock, mutex or I/O.
//
// An upstream that fails at once is always free, so it would turn a whole queue into errors. Caddy's passive
// checks do not suit, because all sites share their count, and no success resets it.
package outlier

import (
	"maps"
	"slices"
	"time"
)

const (
	// maxFailures in a row eject an upstream. It is just above the three tries that SDKs give one bad request,
	// because every proxy counts by itself.
	maxFailures = 4
	// ejectionTime is how long a repaired upstream can idle. It does not grow, because a model server fails for
	// minutes while it loads. Each return of a broken upstream fails a request in every proxy.
	ejectionTime = 8 * time.Second
	// probeTime ends the probes, which never succeed if only a forward proxy can reach the address.
	probeTime = time.Minute
	// ProbeInterval is the time between two probes of an unreachable upstream.
	ProbeInterval = time.Second
	// memory is how long a record is kept at least. Dynamic upstreams vanish without notice.
	memory = 5 * time.Minute
)

// Judge has a record for each address that has failed since its last success.
type Judge map[string]record

type record struct {
	failures int
	changed  time.Time
	// The upstream was last out from since to until. Attempts that began before since prove nothing.
	since, until time.Time
	// failuresInSlot counts the failures that had a slot. Only a success with a slot clears them.
	failuresInSlot int
	// down reports whether the upstream is out because it cannot serve at all. Requests then rather wait.
	down bool
	// probed is zero unless the upstream is down for a failed connection.
	probed time.Time
}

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
	// HadSlot reports whether the request counted against the limit. A broken upstream often still serves the
	// others, such as /health.
	HadSlot bool
}

// Verdict is the news that follows from a result, if any.
type Verdict struct {
	// Returned marks the first success of an upstream that was out, and Unreachable its first failed connection.
	Returned, Unreachable bool
	Ejection              time.Duration
}

// Record judges an attempt at an upstream of pool.
func (j Judge) Record(now time.Time, a Attempt, pool []string) Verdict {
	r := j[a.Addr]
	suspended := r.down && r.probed.IsZero() && now.Before(r.until)
	switch {
	case a.Began.Before(r.since), suspended:
		return Verdict{}
	case a.Result == Succeeded && r.failuresInSlot > 0 && !a.HadSlot:
		r.failures = r.failuresInSlot
		j[a.Addr] = r
		return Verdict{}
	case a.Result == Succeeded:
		delete(j, a.Addr)
		return Verdict{Returned: !r.since.IsZero()}
	case a.Result == Unreachable && a.HadSlot:
		// A try cannot wait for a probe, so it must not pay for a restart that only a monitor has met.
		j.set(now, a.Addr, record{since: now, until: now.Add(probeTime), down: true, probed: now})
		return Verdict{Unreachable: r.probed.IsZero()}
	}

	if min(now.Sub(r.changed), now.Sub(r.until)) > ejectionTime {
		r.failures = r.failuresInSlot // Otherwise a monitor that polls a failing route would eject a quiet upstream.
	}
	r.failures++ // An ejection does not reset the count, so one more failure ejects the upstream again.
	if a.HadSlot {
		r.failuresInSlot++
	}
	j.set(now, a.Addr, r)
	if r.failures < maxFailures || now.Before(r.until) || j.pardonIfAllFail(now, pool) {
		return Verdict{}
	}
	j.set(now, a.Addr, record{failures: r.failures, failuresInSlot: r.failuresInSlot, since: now, until: now.Add(ejectionTime)})
	return Verdict{Ejection: ejectionTime}
}

// pardonIfAllFail ends the ejections in a pool of which no upstream works, and reports whether that is so. They
// probably share the cause, such as a database, and will recover together.
func (j Judge) pardonIfAllFail(now time.Time, pool []string) bool {
	works := func(addr string) bool { return j[addr].failures < maxFailures && !now.Before(j[addr].until) }
	if slices.ContainsFunc(pool, works) {
		return false
	}

	for _, addr := range pool {
		if r := j[addr]; !r.down {
			r.until = now
			j[addr] = r
		}
	}
	return true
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

// Reconnect records a successful probe.
func (j Judge) Reconnect(now time.Time, addr string) {
	if r := j[addr]; !r.probed.IsZero() {
		r.until = now
		j[addr] = r
	}
}

// Admit returns the addresses of a pool that may get requests, and those that the caller must probe now.
func (j Judge) Admit(now time.Time, pool []string) (admitted, toProbe []string) {
	j.pardonIfAllFail(now, pool)
	for _, addr := range pool {
		r := j[addr]
		switch {
		case !now.Before(r.until):
			admitted = append(admitted, addr)
		case !r.probed.IsZero() && now.Sub(r.probed) >= ProbeInterval:
			r.probed = now
			j[addr] = r
			toProbe = append(toProbe, addr)
		}
	}
	return admitted, toProbe
}
