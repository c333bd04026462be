package main

const (
	ratesHeader   = "pairs per second (µs of CPU)"
	latencyHeader = "µs: median / p99 / p99.9"
)

// rates returns one of the tables with a column for each workload of -loads, and begins a group of
// rows in it.
func (s *suite) rates(title, group string) *table {
	t := s.table(title, header(ratesHeader, s.loads)...)
	t.heading(group)
	return t
}

// node measures a single node with its defaults, and with single options changed.
func (s *suite) node() {
	const all = "1x1 64x1 8x64 contended64"
	ours := &row{setup: lockServer("caddylock"), steady: all}
	redis := &row{setup: redisWith("Redis"), steady: all}
	rows := []*row{
		ours, redis,
		{setup: persistentRedis, steady: all},
		{setup: lockServer("`event_loop off`", "event_loop off")},
		{setup: lockServer("`journal off`", "journal off")},
		{setup: lockServer("`audit`", "audit")},
	}
	s.compare(s.loads, rows...)
	addRates(s.rates("A single node", "plain TCP"), s.loads, rows...)
	addLatencies(s.table("Latency", header(latencyHeader, s.loads)...), s.loads, ours, redis)
}

func (s *suite) tls() {
	rows := []*row{
		{setup: setup{name: "caddylock, TLS", product: caddylock, useTLS: true}},
		{setup: setup{name: "Redis, TLS", product: redisServer, useTLS: true}},
	}
	s.compare(s.loads, rows...)
	addRates(s.rates("A single node", "encrypted"), s.loads, rows...)
}

func (s *suite) fsync() {
	ours := &row{setup: lockServer("`journal fsync`", "journal fsync"), steady: "64x1"}
	redis := &row{setup: redisWith("Redis, `appendfsync always`", "--appendonly", "yes", "--appendfsync", "always"), steady: "64x1"}
	rows := []*row{ours, redis, {setup: setup{name: "etcd", product: etcd}}}
	s.compare(s.loads, rows...)
	addRates(s.rates("A single node", "synced to disk"), s.loads, rows...)
}

func (s *suite) async() {
	rows := []*row{
		{setup: setup{name: "`replication async`", product: caddylock, replication: "async"}},
		{setup: setup{name: "Redis, two replicas", product: redisServer, replication: "async"}},
	}
	s.compare(s.loads, rows...)
	addRates(s.rates("A cluster", "replies leave at once"), s.loads, rows...)
}

// quorum measures the clusters whose replies wait for other nodes.
func (s *suite) quorum() {
	rows := []*row{
		{setup: setup{name: "`replication sync`", product: caddylock, replication: "sync"}},
		{setup: setup{name: "Redis, `WAIT 2`", product: redisServer, replication: "sync"}},
		{setup: setup{name: "`replication quorum`", product: caddylock, replication: "quorum"}},
		{setup: setup{name: "etcd", product: etcd, replication: "quorum"}},
	}
	s.compare(s.loads, rows...)
	addRates(s.rates("A cluster", "replies wait for other nodes"), s.loads, rows...)
}
