package main

import "github.com/caddylock/caddylock/internal/load"

// growth shows what a pair costs with ten times the held locks, connections or waiters.
func (s *suite) growth() {
	conns := max(min(s.locks/2000, load.MaxConns/20), 2)

	s.tenfold("held locks", s.locks/10, func(v *service, n int) (turn, error) {
		if err := holdLocks(v, n); err != nil {
			return nil, err
		}
		return ordinary(s, v, load.Workload{Connections: manyCallers, InFlight: 1})
	})
	s.tenfold("busy connections", conns, func(v *service, n int) (turn, error) {
		return ordinary(s, v, load.Workload{Connections: n, InFlight: 1})
	})
	s.tenfold("waiters for one key", conns, func(v *service, n int) (turn, error) {
		return ordinary(s, v, load.Workload{Connections: n, InFlight: 1, Contended: true})
	})
}

// tenfold adds a row that compares a load of size n with one of ten times that size.
func (s *suite) tenfold(what string, n int, open func(v *service, n int) (turn, error)) {
	defer s.stopServices()

	enter := func(size int) *entrant {
		u := lockServer(short(float64(size)) + " " + what)
		return s.lastingEntrant(u, s.rounds, func(v *service) (turn, error) { return open(v, size) })
	}
	small, large := enter(n), enter(10*n)
	s.alternate("growth", small, large)

	t := s.table("Growth", "µs of CPU for a pair", "with that many", "with ten times as many")
	t.add(small.name, short(small.median(cpuMicros)), short(large.median(cpuMicros)))
}
