package main

import (
	"fmt"
	"os/exec"
	"runtime"
)

// A contender is a setup, and the library through which a crowd uses it.
type contender struct {
	setup
	library library
}

// steady measures loads far below a server's limit, as most applications have them.
func (s *suite) steady() {
	contenders := []contender{
		{lockServer("caddylock"), caddylockClient},
		{redisWith("Redis"), pooledRedislock},
		{persistentRedis, pooledRedislock},
		{lockServer("`event_loop off`", "event_loop off"), caddylockClient},
	}
	columns := []string{"µs of CPU for a pair (µs of an acquire: median / p99)"}
	cells := make([][]string, len(contenders))
	var costs, tails []string
	for _, rate := range []float64{200, 2000, 8000} {
		what := short(rate) + " a second"
		columns = append(columns, what)

		var entrants []*entrant
		for _, c := range contenders {
			entrants = append(entrants, s.lastingEntrant(c.setup, s.fewRounds(), func(v *service) (turn, error) {
				clients, err := s.newCrowd(v, c.library)
				return s.atRate(v, clients, rate), err
			}))
		}
		s.alternate(what, entrants...)
		s.stopServices()

		for i, e := range entrants {
			cells[i] = append(cells[i], costAndLatency(e))
		}
		costs = append(costs, ratioOf(entrants[0], entrants[1], cpuMicros).String())
		tails = append(tails, ratioOf(entrants[0], entrants[1], p99Micros).String())
	}

	t := s.table("A steady rate", columns...)
	for i, c := range contenders {
		t.add(c.name, cells[i]...)
		if i == 1 {
			t.add("↳ ratio of the CPU time", costs...)
			t.add("↳ ratio of the p99", tails...)
		}
	}
}

func costAndLatency(e *entrant) string {
	if !e.measured() {
		return ""
	}
	return fmt.Sprintf("%s (%s)", short(e.median(cpuMicros)), latencies(e))
}

// busy measures the latency while other processes compute, one for each core.
func (s *suite) busy() {
	for range runtime.NumCPU() {
		neighbour, err := startProcess(s.dir, exec.Command("sh", "-c", "while :; do :; done"))
		if err != nil {
			s.fail("a process that computes", "busy", err)
			return
		}
		defer neighbour.kill()
	}

	rows := []*row{
		{setup: lockServer("caddylock")},
		{setup: redisWith("Redis")},
		{setup: lockServer("`event_loop off`", "event_loop off")},
	}
	loads := connections(1, manyCallers)
	s.compareOnAnyCores(loads, rows...)
	addLatencies(s.table("A busy machine", header(latencyHeader, loads)...), loads, rows...)
}
