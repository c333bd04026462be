package main

import (
	"context"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/caddylock/caddylock/client"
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

// compareLibraries runs the library/ measurements and prints their tables.
func (c *comparer) compareLibraries(ctx context.Context) (err error) {
	for _, callers := range []int{maxCallers, 1} {
		t := table{scenario: scenario{
			name:  fmt.Sprint("library/", callers),
			title: fmt.Sprint("Through the Go library, callers: ", callers),
		}}
		if !c.begin(t.name) {
			continue
		}
		if t.rows, err = c.measureLibraries(ctx, callers); err != nil {
			return err
		}
		c.printLibraries(t)
	}
	return nil
}

func (c *comparer) measureLibraries(ctx context.Context, callers int) (rows []*row, err error) {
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
			return s.timed(func() (int64, error) { return workload.Run(ctx, pair, callers, d) })
		}
		rows = append(rows, &row{kind: l.kind, measure: measure, err: err})
	}
	return rows, c.alternate(ctx, rows, c.slice)
}

func (c *comparer) printLibraries(t table) {
	out := newMarkdownTable(c.out, t.title, "", "pairs/s", "server CPU µs/pair")
	defer out.end()
	for _, r := range t.rows {
		if r.err != nil {
			out.row(r.kind.name, c.failure(r.kind, r.err))
			continue
		}
		out.row(r.kind.name, r.rates().spread(), r.cpuPerPair().spread())
	}
}

// caddylockClient opens one Go client with default options.
func caddylockClient(s *service) (workload.PairFunc, error) {
	c, err := client.New(s.addrs)
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, func() { workload.CloseNow(c) })
	return workload.ClientPair(c), nil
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

// etcdMutexes uses concurrency.Mutex with one client and one session.
func etcdMutexes(s *service) (workload.PairFunc, error) {
	c, err := s.etcdClient(s.addrs...)
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, func() { _ = c.Close() })
	session, err := concurrency.NewSession(c)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, key string) error {
		m := concurrency.NewMutex(session, key)
		if err := m.Lock(ctx); err != nil {
			return err
		}
		return m.Unlock(ctx)
	}, nil
}
