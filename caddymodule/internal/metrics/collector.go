package metrics

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/internal/health"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/role"
)

// Collector reads a node's counters at each scrape. It has no state, so the values continue across
// reloads, although Caddy creates a new registry for each configuration.
type Collector struct {
	// Node returns the current node, or nil if there is none.
	Node func() *replication.Node
}

// Describe implements [prometheus.Collector].
func (Collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range descriptions {
		out <- d
	}
}

// Collect implements [prometheus.Collector]. It emits nothing without a node.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	node := c.Node()
	if node == nil {
		return
	}
	stats, status := node.Stats(), node.Status()
	s := sink(out)
	s.verdict(api.StatusOf(node, &status, &stats))

	if status.IsCopy {
		stats.Deadlocks = nil // Only the active node counts them, or one circle would raise several alerts.
	}
	s.decisions(&stats)
	s.load(&stats)
	s.monitored(stats.Monitored)
	s.identities(node.Usages())
	s.cluster(&status)
	s.transitions(&status.Moves)
}

// sink emits the metrics of one scrape.
type sink chan<- prometheus.Metric

func (s sink) count(d *prometheus.Desc, value uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

func (s sink) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s sink) flag(d *prometheus.Desc, set bool, labels ...string) {
	var value float64
	if set {
		value = 1
	}
	s.gauge(d, value, labels...)
}

func (s sink) histogram(d *prometheus.Desc, h *replication.Histogram) {
	buckets := make(map[float64]uint64, len(replication.Bounds))
	var count uint64
	for i, bound := range replication.Bounds {
		count += h.Counts[i]
		buckets[bound.Seconds()] = count
	}
	count += h.Counts[len(replication.Bounds)]
	s <- prometheus.MustNewConstHistogram(d, count, h.Sum, buckets)
}

func (s sink) durations(d *prometheus.Desc, observed replication.Durations, labels ...string) {
	s <- prometheus.MustNewConstSummary(d, observed.Count, observed.Total.Seconds(), nil, labels...)
}

// verdict emits a series for every kind of problem, and the first end of each kind of credential.
func (s sink) verdict(status *adminapi.Status) {
	counts := make(map[string]int)
	for _, p := range status.Problems {
		counts[p.Code] += 1 + p.More
	}
	for _, kind := range health.Kinds() {
		s.gauge(metricProblems, float64(counts[kind.Code]), kind.Code, string(kind.Severity))
	}

	emitted := make(map[string]bool)
	for _, e := range status.Expiries {
		if e.Node == "" && !emitted[e.Kind] {
			emitted[e.Kind] = true
			s.gauge(metricExpiry, float64(e.Until.Unix()), e.Kind)
		}
	}
	s.gauge(metricBuild, 1, status.Version)
}

func (s sink) decisions(stats *replication.Stats) {
	s.count(metricGrants, stats.Granted)
	s.count(metricReleases, stats.Released)
	s.count(metricForced, stats.Forced)
	s.count(metricExpiries, stats.ExpiredWaited, "true")
	s.count(metricExpiries, stats.Expired-stats.ExpiredWaited, "false")
	s.count(metricTimeouts, stats.TimedOut)
	for _, code := range wire.Codes() {
		stats.Refused[code] += 0 // Export zeros, or rate() would miss the first rejection.
	}
	for code, refused := range stats.Refused {
		s.count(metricRefusals, refused, string(code))
	}
	s.count(metricConflict, stats.Conflicts)
	s.histogram(metricWaits, &stats.Waits)
	s.histogram(metricHolds, &stats.Holds)
}

func (s sink) load(stats *replication.Stats) {
	s.gauge(metricHeld, float64(stats.Held))
	s.gauge(metricHolders, float64(stats.Holders))
	s.gauge(metricWaiting, float64(stats.Waiting))
	s.gauge(metricLongestWait, stats.LongestWait.Seconds())
	s.gauge(metricConnections, float64(stats.Connections))
	s.gauge(metricEventLoops, float64(eventloop.Loops()))
	s.count(metricReceived, stats.BytesIn)
	s.count(metricSent, stats.BytesOut)
	s.count(metricOverflows, stats.Overflows)
	s.count(metricWrongTokens, stats.WrongTokens)
	s.count(metricGuessers, stats.WrongTokenCuts)
	s.gauge(metricDeadlocks, float64(len(stats.Deadlocks)))
	for _, l := range stats.Limits {
		s.count(metricLimits, l.Refused, l.Name)
	}
}

func (s sink) monitored(keys []replication.MonitoredKey) {
	for _, k := range keys {
		s.flag(metricJobFailing, k.Failing(), k.Key)
		s.gauge(metricLastGrant, float64(max(0, k.LastGrant.UnixMilli()))/1000, k.Key)
		s.gauge(metricLastSuccess, float64(max(0, k.LastSuccess.UnixMilli()))/1000, k.Key)
		s.gauge(metricMonitoredSince, float64(k.Since.UnixMilli())/1000, k.Key)
		if k.Interval > 0 {
			s.gauge(metricGrantInterval, k.Interval.Seconds(), k.Key)
		}
	}
}

// maxIdentities limits the identities that have their own series.
const maxIdentities = 50

// identities emits the usage of identities that may need an operator's attention.
func (s sink) identities(usages []replication.Usage) {
	for _, u := range replication.Fullest(usages, maxIdentities, isLimited) {
		for resource, a := range map[string]*replication.Allowance{"keys": &u.Keys, "waiters": &u.Waiters, "connections": &u.Connections} {
			s.gauge(metricIdentityUsed, float64(a.Used), u.Identity, resource)
			s.gauge(metricIdentityLimit, float64(a.Limit), u.Identity, resource)
			s.count(metricIdentityRefusals, a.Refused, u.Identity, resource)
		}
	}
}

func isLimited(u *replication.Usage) bool {
	for _, a := range []*replication.Allowance{&u.Keys, &u.Waiters, &u.Connections} {
		if a.Bound == replication.BoundQuota || a.Near() || a.Refused > 0 {
			return true
		}
	}
	return false
}

func (s sink) cluster(status *replication.Status) {
	for _, r := range role.Roles() {
		s.flag(metricRole, status.Role == r, string(r))
	}
	s.gauge(metricGeneration, float64(status.Generation))
	if status.Role != "" {
		s.durability(status)
		s.quorum(status.Quorum)
	}
	for i := range status.Peers {
		p := &status.Peers[i]
		if !p.This {
			s.flag(metricPeerUp, p.Role != "", p.Address)
			s.flag(metricPeerSynced, p.Synced, p.Address)
		}
		if p.Linked {
			s.flag(metricPeerAgrees, !p.Differs, p.Address)
		}
		if p.Measured {
			s.gauge(metricLagEntries, float64(p.Missing), p.Address)
			s.gauge(metricLagSeconds, p.Behind.Seconds(), p.Address)
		}
	}
}

func (s sink) durability(status *replication.Status) {
	s.flag(metricStorage, status.StorageError == "")
	s.flag(metricJournalWritable, status.Journal.Error == "")
	s.flag(metricDiskStalled, status.Journal.Stalled)
	s.flag(metricInDoubt, status.Doubt != nil)
	s.gauge(metricDoubtWait, cmp.Or(status.Doubt, new(replication.Doubt)).Wait.Seconds())
	s.gauge(metricJournalBytes, float64(status.Journal.Bytes))
	for _, mode := range []string{"async", "sync", "quorum"} {
		s.flag(metricReplication, status.Replication == mode, mode)
	}
	s.flag(metricSwitching, status.Switching != "")
}

// quorum emits zeros in the other modes, so that a switch leaves no gap in the series.
func (s sink) quorum(q *replication.QuorumStatus) {
	if q == nil {
		q = &replication.QuorumStatus{Majority: true}
	}
	s.flag(metricMajorityLost, !q.Majority)
	s.gauge(metricVoters, float64(q.Voters))
	s.gauge(metricReachableVoters, float64(q.Reachable))
	s.gauge(metricTerm, float64(q.Term))
}

func (s sink) transitions(m *replication.RoleTransitions) {
	s.durations(metricHandoffs, m.Handoffs)
	s.count(metricFailedHandoffs, m.FailedHandoffs)
	s.durations(metricPromotions, m.Takeovers, "handoff")
	s.durations(metricPromotions, m.Failovers, "failover")
	s.gauge(metricUnreceived, float64(m.Unreceived))
}
