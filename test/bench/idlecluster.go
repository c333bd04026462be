package main

import (
	"fmt"
	"math"
	"os"
	"strings"
	"time"
)

// chorePeriod is how often a node saves its history, and asks its peers for theirs.
const chorePeriod = 2 * time.Second

// idleCluster measures what three nodes cost together while no client calls. Each turn has a new cluster, because
// it counts all traffic on the loopback interface.
func (s *suite) idleCluster() {
	window := chorePeriod * time.Duration(math.Ceil(float64(50*s.slice)/float64(chorePeriod)))
	quorum := setup{name: "a quorum as `caddylock init` writes it", product: initialized, replication: "quorum"}
	e := s.freshEntrant(quorum, min(s.rounds, 3), func(v *service) (sample, error) {
		sleep(s.ctx, 2*chorePeriod) // The nodes connect for their first questions.
		before, err := loopbackBytes()
		if err != nil {
			return nil, err
		}
		percent, err := idlePercent(s.ctx, v.cpuTime, window, 1)
		if err != nil {
			return nil, err
		}
		after, err := loopbackBytes()
		return sample{corePct: percent, bytesPerSecond: (after - before) / window.Seconds()}, err
	})
	s.alternate("at rest", e)
	s.table("An idle cluster", "", "% of a core", "bytes per second").add(e.name, short(e.median(corePct)), short(e.median(bytesPerSecond)))
}

// loopbackBytes returns the traffic of the loopback interface so far, with the packets' headers.
func loopbackBytes() (bytes float64, err error) {
	table, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		return 0, err
	}
	_, counters, _ := strings.Cut(string(table), " lo:")
	if _, err := fmt.Sscan(counters, &bytes); err != nil {
		return 0, fmt.Errorf("reading the traffic of the loopback interface: %w", err)
	}
	return bytes, nil
}
