package requestlock

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/client"
)

// The outcomes of a request that is not refused. The others are the names of the causes.
const (
	outcomeGranted = "granted"
	outcomePassed  = "passed"
)

// meanHoldWeight is about how many requests usage.meanHold averages.
const meanHoldWeight = 8

// counters are the metrics of a usage. Their labels come only from the configuration.
type counters struct {
	requests              *prometheus.CounterVec
	waits                 prometheus.Histogram
	inUse, waiting, limit *prometheus.Desc
}

func newCounters(id usageID) counters {
	const prefix = "caddy_lock_directive_"
	labels := prometheus.Labels{"key": strings.ToValidUTF8(id.key, "?"), "servers": id.servers}
	c := counters{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "requests_total", Help: "Requests that have ended, by outcome.", ConstLabels: labels,
		}, []string{"outcome"}),
		waits: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: prefix + "wait_seconds", Help: "How long those requests waited for a slot.", ConstLabels: labels,
			Buckets: []float64{0.001, 0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300},
		}),
		inUse:   prometheus.NewDesc(prefix+"in_use", "Requests of this process that have a slot.", nil, labels),
		waiting: prometheus.NewDesc(prefix+"waiting", "Requests of this process that wait for a slot.", nil, labels),
		limit:   prometheus.NewDesc(prefix+"limit", "Slots for each key or upstream, in all processes together.", nil, labels),
	}

	// A series that starts at zero shows its first increase.
	c.requests.WithLabelValues(outcomeGranted)
	c.requests.WithLabelValues(outcomePassed)
	for _, cause := range causes {
		c.requests.WithLabelValues(cause.name)
	}
	return c
}

// countOutcome counts a request that has ended. One that starts over is counted by its next visit.
func (h *hold) countOutcome() {
	if h.visit.startsOver() || h.outcome == "" {
		return
	}
	if _, aborted := h.visit.response.finish(); aborted != nil && !errors.Is(aborted, errNoAnswer) {
		h.outcome = causeOf(aborted).name
	}

	u := h.usage
	u.counters.requests.WithLabelValues(h.outcome).Inc()
	u.counters.waits.Observe(h.waited.Seconds())
	if !h.running {
		return
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	held := time.Since(h.since)
	if u.meanHold == 0 {
		u.meanHold = held
	}
	u.meanHold += (held - u.meanHold) / meanHoldWeight
}

// registerMetrics adds the metrics of all usages to a configuration, unless it has them.
func registerMetrics(ctx caddy.Context) error {
	registry := ctx.GetMetricsRegistry()
	if registry == nil {
		return nil
	}

	// A registry cannot recognize a collector without descriptions, so an empty vector marks it.
	err := registry.Register(prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "caddy_lock_directive"}, []string{"key"}))
	if _, registered := errors.AsType[prometheus.AlreadyRegisteredError](err); registered {
		return nil
	}
	return errors.Join(err, registry.Register(collector{}))
}

// collector exports the metrics of the usages.
type collector struct{}

// Describe describes nothing, because the usages are not all known at registration.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (collector) Collect(metrics chan<- prometheus.Metric) {
	eachUsage(func(u *usage) {
		var inUse, waiting float64
		for h := range u.allHolds {
			if h.running {
				inUse++
			} else if h.interrupt != nil {
				waiting++
			}
		}

		limit := math.Inf(1)
		for _, l := range u.limiters {
			if l.Limit != client.Unlimited {
				limit = min(limit, float64(l.Limit))
			}
		}

		u.counters.requests.Collect(metrics)
		u.counters.waits.Collect(metrics)
		metrics <- prometheus.MustNewConstMetric(u.counters.inUse, prometheus.GaugeValue, inUse)
		metrics <- prometheus.MustNewConstMetric(u.counters.waiting, prometheus.GaugeValue, waiting)
		metrics <- prometheus.MustNewConstMetric(u.counters.limit, prometheus.GaugeValue, limit)
	})
}
