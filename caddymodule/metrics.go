package caddymodule

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/role"
)

// The metrics. Their names and labels are what dashboards and alerts are made of, so
// they stay as they are. No label has more values than there are nodes or codes, or
// mostIdentities.
var (
	metricGrants   = describe("grants_total", "Locks granted.")
	metricReleases = describe("releases_total", "Locks released by their holders or force-released by an operator.")
	metricForced   = describe("forced_releases_total", "Locks force-released by an operator.")
	metricExpiries = describe("expired_leases_total", "Leases that expired because the holder neither renewed nor released them. The label awaited is true if the key had waiters.", "awaited")
	metricTimeouts = describe("timeouts_total", "Acquires that timed out.")
	metricRefusals = describe("refusals_total", "Rejected requests, by error code.", "code")
	metricConflict = describe("conflicting_grants_total", "Keys that had two holders because both sides of a partition granted them. Counted by the node that stays active.")
	metricWaits    = describe("acquire_wait_seconds", "Time that granted acquires waited.")
	metricHolds    = describe("hold_seconds", "Time that locks were held.")

	metricHeld        = describe("held_keys", "Keys held now.")
	metricWaiting     = describe("waiting_acquires", "Acquires waiting now. A standby counts only acquires from named clients.")
	metricLongestWait = describe("longest_wait_seconds", "Age of the oldest waiting acquire.")

	metricStorage     = describe("storage_writable", "Whether the last write to Caddy's storage succeeded. If not, the locks are lost when the last node stops.")
	metricConnections = describe("connections", "Client connections open now.")
	metricReceived    = describe("received_bytes_total", "Bytes received from clients.")
	metricSent        = describe("sent_bytes_total", "Bytes sent to clients.")
	metricOverflows   = describe("unread_disconnects_total", "Clients disconnected because they did not read their replies.")
	metricWrongTokens = describe("wrong_tokens_total", "Releases and renewals that look like guesses at a fencing token.")
	metricGuessers    = describe("guessing_disconnects_total", "Clients disconnected for guessing fencing tokens.")

	metricUsed     = describe("identity_used", "Keys, waiters or connections that an identity uses. Covers identities that have a quota, are near a limit or have hit one, at most the 50 nearest to a limit.", "identity", "of")
	metricMayUse   = describe("identity_limit", "Current limit on an identity's keys, waiters or connections, from its quota and its fair share.", "identity", "of")
	metricOverused = describe("identity_refusals_total", "Requests rejected because the identity had reached its limit.", "identity", "of")

	metricRole       = describe("role", "Role of this node in the cluster: 1 for the current role, 0 for the others.", "role")
	metricGeneration = describe("generation", "Highest generation in which this node was active or a standby.")
	metricPeerUp     = describe("peer_up", "Whether the peer is reachable from this node.", "peer")
	metricPeerSynced = describe("peer_synced", "Whether the peer is in sync, as far as this node knows.", "peer")
	metricPeerAgrees = describe("peer_agrees", "Whether a connected peer has the same secret, access rules and client-visible settings as this node.", "peer")
	metricLagEntries = describe("replication_lag_entries", "Log entries that a standby is behind. The active node reports all standbys, and a standby reports itself.", "peer")
	metricLagSeconds = describe("replication_lag_seconds", "Upper bound on the time that a standby is behind.", "peer")

	metricHandoffs       = describe("handoff_duration_seconds", "Duration of handoffs from this node, from when it stopped granting until it learned that the successor is active.")
	metricFailedHandoffs = describe("failed_handoffs_total", "Handoffs that failed.")
	metricPromotions     = describe("promotion_duration_seconds", "Time this node took to become active, since the offer in a handoff, or since the last message from the failed node in a failover.", "cause")
	metricUnreceived     = describe("failover_unreceived_entries", "Log entries lost in the last failover to this node: the failed node had announced them, but no standby had received them.")
)

// described are all of the metrics.
var described []*prometheus.Desc

func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("caddy_lock_"+name, help, labels, nil)
	described = append(described, d)
	return d
}

// collector reads the counters of the process's node, which go on over reloads. Each
// configuration has a registry of its own, and this collector in it.
type collector struct{}

// registerMetrics adds the metrics to those of a configuration, if they are not there
// yet. The admin endpoint and the app both call it: Caddy replaces the endpoint before it
// makes the apps, and keeps the new one even if the apps then fail.
func registerMetrics(ctx caddy.Context) error {
	err := ctx.GetMetricsRegistry().Register(collector{})
	if _, already := errors.AsType[prometheus.AlreadyRegisteredError](err); err != nil && !already {
		return fmt.Errorf("registering the metrics: %w", err)
	}
	return nil
}

// Describe implements [prometheus.Collector].
func (collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range described {
		out <- d
	}
}

// Collect implements [prometheus.Collector]. Without a node there is nothing.
func (collector) Collect(out chan<- prometheus.Metric) {
	h := currentHost()
	if h == nil {
		return
	}
	node := h.node.Load()
	stats, status := node.Stats(), node.Status()
	s := sink(out)
	s.decisions(&stats)
	s.load(&stats)
	s.identities(node.Usages())
	s.cluster(&status)
	s.moves(&status.Moves)
}

// sink is where metrics go.
type sink chan<- prometheus.Metric

func (s sink) count(d *prometheus.Desc, value uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

func (s sink) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s sink) flag(d *prometheus.Desc, is bool, labels ...string) {
	var value float64
	if is {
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

func (s sink) durations(d *prometheus.Desc, of replication.Durations, labels ...string) {
	s <- prometheus.MustNewConstSummary(d, of.Count, of.Total.Seconds(), nil, labels...)
}

func (s sink) decisions(stats *replication.Stats) {
	s.count(metricGrants, stats.Granted)
	s.count(metricReleases, stats.Released)
	s.count(metricForced, stats.Forced)
	s.count(metricExpiries, stats.ExpiredWaited, "true")
	s.count(metricExpiries, stats.Expired-stats.ExpiredWaited, "false")
	s.count(metricTimeouts, stats.TimedOut)
	for _, code := range wire.Codes() {
		stats.Refused[code] += 0 // A series that begins with its first refusal hides it from rate().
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
	s.gauge(metricWaiting, float64(stats.Waiting))
	s.gauge(metricLongestWait, stats.LongestWait.Seconds())
	s.gauge(metricConnections, float64(stats.Connections))
	s.count(metricReceived, stats.BytesIn)
	s.count(metricSent, stats.BytesOut)
	s.count(metricOverflows, stats.Overflows)
	s.count(metricWrongTokens, stats.WrongTokens)
	s.count(metricGuessers, stats.WrongTokenCuts)
}

// mostIdentities is how many have series of their own.
const mostIdentities = 50

// identities tells of those that somebody may have to look after.
func (s sink) identities(usages []replication.Usage) {
	for _, u := range replication.Fullest(usages, mostIdentities, isLimited) {
		name := u.Identity
		for of, a := range map[string]*replication.Allowance{"keys": &u.Keys, "waiters": &u.Waiters, "connections": &u.Connections} {
			s.gauge(metricUsed, float64(a.Used), name, of)
			s.gauge(metricMayUse, float64(a.Limit), name, of)
			s.count(metricOverused, a.Refused, name, of)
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
		s.flag(metricStorage, status.StorageError == "")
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

func (s sink) moves(m *replication.Moves) {
	s.durations(metricHandoffs, m.Handoffs)
	s.count(metricFailedHandoffs, m.FailedHandoffs)
	s.durations(metricPromotions, m.Takeovers, "handoff")
	s.durations(metricPromotions, m.Failovers, "failover")
	s.gauge(metricUnreceived, float64(m.Unreceived))
}
