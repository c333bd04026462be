package main

import (
	"slices"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	ratesHeader   = "pairs per second (µs of CPU)"
	latencyHeader = "µs: median / p99"
)

// A group is some rows of a table, under a heading.
type group struct {
	table, heading string
	rows           []*row
}

// servers measures single nodes and clusters at full load. All take turns in one comparison, because
// readers compare them all.
func (s *suite) servers() {
	const single, cluster = "A single node", "A cluster"
	plain := rowsOf(lockServer("caddylock"), redisWith("Redis"), persistentRedis)
	groups := []group{
		{single, "plain TCP", plain},
		{single, "one option changed", rowsOf(
			lockServer("`event_loop off`", "event_loop off"),
			lockServer("`journal off`", "journal off"),
			lockServer("`audit`", "audit"),
		)},
		{single, "encrypted", rowsOf(
			setup{name: "caddylock, TLS", product: caddylock, useTLS: true},
			setup{name: "Redis, TLS", product: redisServer, useTLS: true},
		)},
		{single, "synced to disk", rowsOf(
			lockServer("`journal fsync`", "journal fsync"),
			syncedRedis,
			setup{name: "etcd", product: etcd},
		)},
		{cluster, "replies leave at once", rowsOf(
			setup{name: "`replication async`", product: caddylock, replication: "async"},
			setup{name: "Redis, two replicas", product: redisServer, replication: "async"},
		)},
		{cluster, "replies wait for other nodes", rowsOf(
			setup{name: "`replication sync`", product: caddylock, replication: "sync"},
			setup{name: "Redis, `WAIT 2`", product: redisServer, replication: "sync"},
			setup{name: "`replication quorum`", product: caddylock, replication: "quorum"},
			setup{name: "etcd", product: etcd, replication: "quorum"},
		)},
	}

	s.compareGroups(s.loads, groups...)
	addLatencies(s.table("Latency", header(latencyHeader, s.loads)...), s.loads, plain[:2]...)
}

// equalSafety compares the default node with a Redis that also grants no held key after a power loss. The
// node waits for the disk only with long leases. One key is left out, because BLPOP has no lease.
func (s *suite) equalSafety() {
	const title = "At equal safety"
	short, long := rowsOf(lockServer("caddylock"), syncedRedis), rowsOf(lockServer("caddylock"), syncedRedis)
	for _, r := range long {
		r.name, r.longLeases = r.name+", 5 minutes", true
	}
	loads := slices.DeleteFunc(slices.Clone(s.loads), func(w load.Workload) bool { return w.Contended })
	s.compareGroups(loads, group{title, "leases of 30 seconds", short}, group{title, "leases of 5 minutes", long})
}

// compareGroups lets the rows of all groups take turns, and adds their rates to the groups' tables.
func (s *suite) compareGroups(loads []load.Workload, groups ...group) {
	var all []*row
	for _, g := range groups {
		all = slices.Concat(all, g.rows)
	}
	s.compare(loads, all...)

	for _, g := range groups {
		t := s.table(g.table, header(ratesHeader, loads)...)
		t.heading(g.heading)
		addRates(t, loads, g.rows...)
	}
}

// oneCore measures servers that see a single core from their start, while the callers use other cores.
func (s *suite) oneCore() {
	core, err := serverCore()
	if err != nil {
		s.fail("the placement on cores", "one core", err)
		return
	}
	rows := rowsOf(lockServer("caddylock, one core"), redisWith("Redis"), persistentRedis)
	for _, r := range rows {
		r.core = core
	}

	if err := s.apart(func() { s.compareOnAnyCores(s.loads, rows...) }); err != nil {
		s.fail("the placement on cores", "one core", err)
	}
	addRates(s.table("One core", header(ratesHeader, s.loads)...), s.loads, rows...)
}

// rowsOf returns a row with the ordinary generator for each setup.
func rowsOf(setups ...setup) (rows []*row) {
	for _, u := range setups {
		rows = append(rows, &row{setup: u})
	}
	return rows
}
