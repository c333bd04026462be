package main

import (
	"context"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/test/workload"
)

// maxCallers is the number of goroutines in the busiest library scenario.
const maxCallers = 64

// library is a client library together with its server.
type library struct {
	kind
	// open opens one client, which the service closes.
	open func(s *service) (workload.PairFunc, error)
}

func libraries() []library {
	named := func(k kind, name string) kind {
		k.name = name
		return k
	}
	return []library{
		{caddylockKind, caddylockClient},
		{named(redisKind, "Redis, redislock"), pooledRedislock},
		{named(redisKind, "Redis, redislock + AutoPipeline"), pipelinedRedislock},
		{named(etcdKind, "etcd, concurrency.Mutex"), etcdMutexes},
	}
}

// compareLibraries runs the library/ measurements, prints their tables, and returns them.
func (c *comparer) compareLibraries(ctx context.Context) (tables []table, err error) {
	for _, callers := range []int{maxCallers, 1} {
		t := table{scenario: scenario{
			name:  fmt.Sprint("library/", callers),
			title: fmt.Sprint("Through the Go library, callers: ", callers),
		}}
		if !c.run.MatchString(t.name) {
			continue
		}
		c.begin(t.name)
		t.rows = c.measureLibraries(ctx, callers)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		c.printLibraries(t)
		tables = append(tables, t)
	}
	return tables, nil
}

func (c *comparer) measureLibraries(ctx context.Context, callers int) (rows []*row) {
	for _, l := range libraries() {
		if !l.installed() {
			continue
		}
		s, err := c.start(ctx, l.kind, setting{})
		defer s.close()
		var pair workload.PairFunc
		if err == nil {
			pair, err = l.open(s)
		}
		measure := func(ctx context.Context, d time.Duration) (*sample, error) {
			return s.measureCalls(ctx, pair, callers, d)
		}
		rows = append(rows, &row{kind: l.kind, measure: measure, err: err})
	}
	c.alternate(ctx, rows, c.slice)
	return rows
}

// measureCalls calls pair from the given number of goroutines for d.
func (s *service) measureCalls(ctx context.Context, pair workload.PairFunc, callers int, d time.Duration) (*sample, error) {
	before, err := s.cpu()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	pairs, err := workload.Run(ctx, pair, callers, d)
	if err != nil {
		return nil, err
	}
	result := load.Result{Pairs: pairs, Elapsed: time.Since(start)}
	after, err := s.cpu()
	return &sample{Result: result, cpu: after - before}, err
}

func (c *comparer) printLibraries(t table) {
	out := newMarkdownTable(c.out, t.title, "", "pairs/s", "server CPU µs/pair")
	defer out.end()
	for _, r := range t.rows {
		if r.err != nil {
			out.row(r.kind.name, c.failure(r.kind, r.err))
			continue
		}
		out.row(r.kind.name, collect(r.samples, (*sample).Rate).spread(), collect(r.samples, (*sample).cpuEach).spread())
	}
}

// pooledRedislock uses bsm/redislock on an ordinary go-redis client.
func pooledRedislock(s *service) (workload.PairFunc, error) {
	return redislockPair(s.redisClient()), nil
}

// pipelinedRedislock uses bsm/redislock on go-redis's experimental AutoPipeline, which batches the
// commands of concurrent callers as caddylock's client does.
func pipelinedRedislock(s *service) (workload.PairFunc, error) {
	pipeliner, err := s.redisClient().AutoPipeline()
	if err != nil {
		return nil, err
	}
	return redislockPair(pipeliner), nil
}

// redisClient opens a client with a connection for every caller. With the default of ten
// connections per core, callers would wait for the pool.
func (s *service) redisClient() *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: s.addrs[0], PoolSize: maxCallers})
	s.closers = append(s.closers, func() { _ = c.Close() })
	return c
}

func redislockPair(c redislock.RedisClient) workload.PairFunc {
	locker := redislock.New(c)
	return func(ctx context.Context, key string) error {
		lock, err := locker.Obtain(ctx, key, lease, nil)
		if err != nil {
			return err
		}
		return lock.Release(ctx)
	}
}
