package main

// comparison runs some scenarios on services with the same setting.
type comparison struct {
	setting
	kinds     []kind
	scenarios []scenario
}

// scenario is one kind of load.
type scenario struct {
	// name is matched against -run. In a comparison, its last element is the argument of
	// load.ParseWorkload.
	name string
	// title heads the table.
	title string
}

// comparisons returns the protocol-level comparisons.
func comparisons(cert *certificate) []comparison {
	return []comparison{{
		kinds: []kind{echoKind, caddylockKind, redisKind, persistentRedisKind, etcdKind},
		scenarios: []scenario{
			{"1x1", "1 connection, 1 request in flight"},
			{"8x1", "8 connections, 1 request in flight on each"},
			{"64x1", "64 connections, 1 request in flight on each"},
			{"1000x1", "1,000 connections, 1 request in flight on each"},
			{"8x64", "8 connections, 64 requests in flight on each"},
			{"contended64", "64 clients compete for one key"},
			{"contended4x1000", "4 clients compete for each of 1,000 keys"},
		},
	}, {
		setting: setting{certificate: cert},
		kinds:   []kind{echoKind, caddylockKind, redisKind, etcdKind},
		scenarios: []scenario{
			{"tls/64x1", "TLS 1.3, 64 connections, 1 request in flight on each"},
			{"tls/8x64", "TLS 1.3, 8 connections, 64 requests in flight on each"},
		},
	}, {
		setting: setting{standbys: 2},
		kinds:   []kind{caddylockKind, redisKind},
		scenarios: []scenario{
			{"async/1x1", "2 asynchronous standbys, 1 connection, 1 request in flight"},
			{"async/8x64", "2 asynchronous standbys, 8 connections, 64 requests in flight on each"},
		},
	}, {
		setting: setting{standbys: 2, sync: true},
		kinds:   []kind{caddylockKind, redisKind, etcdKind},
		scenarios: []scenario{
			{"sync/1x1", "2 synchronous standbys, 1 connection, 1 request in flight"},
			{"sync/8x64", "2 synchronous standbys, 8 connections, 64 requests in flight on each"},
		},
	}, {
		kinds: []kind{journalOffKind, caddylockKind, journalFsyncKind, redisWithoutSyncKind, persistentRedisKind, redisWithSyncKind},
		scenarios: []scenario{
			{"journal/1x1", "With a journal, 1 connection, 1 request in flight"},
			{"journal/64x1", "With a journal, 64 connections, 1 request in flight on each"},
			{"journal/8x64", "With a journal, 8 connections, 64 requests in flight on each"},
		},
	}, {
		setting: setting{standbys: 2, sync: true},
		kinds:   []kind{quorumKind, quorumInMemoryKind, caddylockKind, etcdKind},
		scenarios: []scenario{
			{"quorum/1x1", "A quorum of 3 beside sync, 1 connection, 1 request in flight"},
			{"quorum/64x1", "A quorum of 3 beside sync, 64 connections, 1 request in flight on each"},
			{"quorum/8x64", "A quorum of 3 beside sync, 8 connections, 64 requests in flight on each"},
		},
	}}
}
