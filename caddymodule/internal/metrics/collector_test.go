package metrics

import (
	"maps"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/replication"
)

func TestQuorumGauges(t *testing.T) {
	t.Parallel()
	for q, want := range map[*replication.QuorumStatus]map[string]float64{
		nil:                                {"majority_lost": 0, "voters": 0, "reachable_voters": 0, "term": 0},
		{Term: 7, Voters: 5, Reachable: 2}: {"majority_lost": 1, "voters": 5, "reachable_voters": 2, "term": 7},
		{Term: 8, Voters: 5, Reachable: 3, Majority: true}: {"majority_lost": 0, "voters": 5, "reachable_voters": 3, "term": 8},
	} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) { sink(out).quorum(q) }))
		families, err := registry.Gather()
		if err != nil || len(families) != len(want) {
			t.Fatalf("%+v: got %d metrics (%v), want %d", q, len(families), err, len(want))
		}
		for _, family := range families {
			name := family.GetName()[len("caddy_lock_quorum_"):]
			if got := family.GetMetric()[0].GetGauge().GetValue(); got != want[name] {
				t.Errorf("%+v: %s is %v, want %v", q, name, got, want[name])
			}
		}
	}
}

func TestEachJobHasItsOwnFailingGauge(t *testing.T) {
	t.Parallel()
	jobs := []replication.MonitoredKey{{Key: "a/sync", LastFailure: time.Unix(1, 0)}, {Key: "b/sync"}}
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) { sink(out).monitored(jobs) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	got := make(map[string]float64)
	for _, family := range families {
		if family.GetName() == "caddy_lock_job_failing" {
			for _, m := range family.GetMetric() {
				got[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
	}
	if want := map[string]float64{"a/sync": 1, "b/sync": 0}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
