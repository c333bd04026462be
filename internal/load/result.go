package load

import (
	"slices"
	"time"
)

// Progress is an interim report of a run.
type Progress struct {
	// Elapsed is the time since the first request.
	Elapsed time.Duration
	// Pairs is the number of pairs completed so far.
	Pairs int64
	// Rate is the pairs per second since the previous report.
	Rate float64
}

// next returns the report that follows p.
func (p Progress) next(elapsed time.Duration, pairs int64) Progress {
	return Progress{Elapsed: elapsed, Pairs: pairs, Rate: rate(pairs-p.Pairs, elapsed-p.Elapsed)}
}

// Result holds the measurements of a run.
type Result struct {
	Workload Workload
	// Pairs is the number of pairs completed with correct replies.
	Pairs int64
	// Elapsed is the time from the first request to the last reply.
	Elapsed time.Duration
	// Fewest and Most are the lowest and highest pair counts of a connection. They show how fair
	// the server is.
	Fewest, Most int64
	// Latency is measured per request. In contended workloads it is the time from sending a release
	// to reading the next grant.
	Latency Latency
}

// Rate returns the pairs per second.
func (r *Result) Rate() float64 { return rate(r.Pairs, r.Elapsed) }

// totals adds up finished runs of one workload.
type totals struct {
	pairs   int64
	perConn []int64
	latency Histogram
}

func (t *totals) add(r *run) {
	if t.perConn == nil {
		t.perConn = make([]int64, r.config.Workload.totalConns())
	}
	for i, script := range r.scripts {
		conn := r.conns[i]
		t.pairs += conn.Units()
		t.perConn[i] += conn.Units()
		if contender, ok := script.(*Contender); ok {
			t.latency.Merge(contender.Gaps())
		} else {
			t.latency.Merge(conn.Latency())
		}
	}
}

// result needs at least one added run.
func (t *totals) result(w Workload, elapsed time.Duration) Result {
	return Result{
		Workload: w, Pairs: t.pairs, Elapsed: elapsed,
		Fewest: slices.Min(t.perConn), Most: slices.Max(t.perConn), Latency: latencyOf(&t.latency),
	}
}

// Latency holds percentiles, accurate to 6%, and the exact maximum. All are 0 if nothing was
// measured.
type Latency struct{ P50, P90, P99, P999, Max time.Duration }

func latencyOf(h *Histogram) Latency {
	return Latency{
		P50:  h.Quantile(0.5),
		P90:  h.Quantile(0.9),
		P99:  h.Quantile(0.99),
		P999: h.Quantile(0.999),
		Max:  h.Max(),
	}
}

func rate(pairs int64, in time.Duration) float64 {
	if in <= 0 {
		return 0
	}
	return float64(pairs) / in.Seconds()
}

// Report holds the measurements of [Follower.Run]. Elapsed and the rate include the interruptions.
// Latency covers only the requests that got a reply.
type Report struct {
	Result
	Interruptions []Interruption
	// Unreleased is the reason why locks of the load may stay held until their leases expire. It is
	// nil if all were released.
	Unreleased error
}

// Interruption is a change of the active node, a restart, or a silence of more than a second.
type Interruption struct {
	// Began is when the load got its last reply. Offset is the same instant, counted from the start
	// of the workload.
	Began  time.Time
	Offset time.Duration
	// From and To are the addresses of the active node before and after. To is empty if the run
	// ended before the service returned.
	From, To string
	Cause    Cause
	// Wait is the time from Began until the Go client completed a pair, or until the run ended.
	Wait time.Duration
	// FailedCalls counts the Go client's consecutive calls that found no server in time.
	FailedCalls int
	// HeldLock is the fate of a lock that the Go client held when the interruption began.
	HeldLock Fate
}

// Cause says how an interruption looked to the load.
type Cause string

// The causes of an interruption.
const (
	// Redirected means that a node named another node as active, as in a handoff.
	Redirected Cause = "redirected"
	// Disconnected means that the node closed its connections or said that it is stopping.
	Disconnected Cause = "disconnected"
	// Silent means that the node stopped replying on open connections.
	Silent Cause = "silent"
)

// Fate says what an interruption did to a held lock.
type Fate string

// The fates of a held lock.
const (
	// Kept means that the active node denied the key to a second caller and renewed the lock.
	Kept Fate = "kept"
	// Lost means that the lock ended, and its holder knew before a second caller got the key.
	Lost Fate = "lost"
	// GrantedTwice means that a second caller got the key while the holder still relied on it.
	GrantedTwice Fate = "granted-twice"
	// Unknown means that no node was available to ask.
	Unknown Fate = "unknown"
)
