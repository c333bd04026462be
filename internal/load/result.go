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
