package main

// comparison is of services that are set up alike, by some workloads.
type comparison struct {
	setting
	kinds     []kind
	workloads []workload
}

// workload is what clients do to a service.
type workload struct {
	// name is what the measurement is called by. It ends with one that load.ParseWorkload
	// knows.
	name string
	// title is for people, and short for the plot.
	title, short string
}

// comparisons returns all. The plot is of the first one.
func comparisons(id *identity) []comparison {
	return []comparison{{
		kinds: []kind{echoKind, caddylockKind, redisKind, storingRedisKind, etcdKind},
		workloads: []workload{
			{"1x1", "1 connection, 1 request in flight", "1 connection"},
			{"8x1", "8 connections, 1 request in flight on each", "8 connections"},
			{"64x1", "64 connections, 1 request in flight on each", "64 connections"},
			{"1000x1", "1,000 connections, 1 request in flight on each", "1,000 connections"},
			{"8x64", "8 connections, 64 requests in flight on each", "8 × 64 in flight"},
			{"contended64", "64 clients want one key", "64 clients, 1 key"},
			{"contended4x1000", "4 clients want each of 1,000 keys", "4 clients a key, 1,000 keys"},
		},
	}, {
		setting: setting{identity: id},
		kinds:   []kind{echoKind, caddylockKind, redisKind, etcdKind},
		workloads: []workload{
			{"tls/64x1", "TLS 1.3, 64 connections, 1 request in flight on each", ""},
			{"tls/8x64", "TLS 1.3, 8 connections, 64 requests in flight on each", ""},
		},
	}, {
		setting: setting{standbys: 2},
		kinds:   []kind{caddylockKind, redisKind},
		workloads: []workload{
			{"async/1x1", "2 standbys that are told, 1 connection, 1 request in flight", ""},
			{"async/8x64", "2 standbys that are told, 8 connections, 64 requests in flight on each", ""},
		},
	}, {
		setting: setting{standbys: 2, sync: true},
		kinds:   []kind{caddylockKind, redisKind, etcdKind},
		workloads: []workload{
			{"sync/1x1", "2 standbys that know before the answer, 1 connection, 1 request in flight", ""},
			{"sync/8x64", "2 standbys that know before the answer, 8 connections, 64 requests in flight on each", ""},
		},
	}}
}
