package metrics

import (
	"testing"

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
