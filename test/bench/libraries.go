package main

import (
	"context"
	"runtime/debug"
	"strings"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/workload"
)

// manyCallers is the greater number of callers that share one client.
const manyCallers = 64

// A library opens one client of a service, which the service closes.
type library func(*service) (lockFunc, error)

// A lockFunc acquires a key through a library. It may be called concurrently.
type lockFunc func(ctx context.Context, key string) (heldLock, error)

// A heldLock is a library's handle of a lock.
type heldLock interface{ Release(context.Context) error }

// pair acquires a key and releases it at once.
func (acquire lockFunc) pair(ctx context.Context, key string) error {
	lock, err := acquire(ctx, key)
	if err != nil {
		return err
	}
	return lock.Release(ctx)
}

// libraryTable returns the table of the libraries, and begins the rows of a language.
func (s *suite) libraryTable(language string) *table {
	t := s.table("Through the client libraries", ratesHeader, "1 caller", "64 callers")
	t.heading(language)
	return t
}

func (s *suite) goLibraries() {
	redislockName := "redislock " + versionOf("github.com/bsm/redislock")
	rows := []*row{
		{setup: lockServer("caddylock"), generator: through(caddylockClient)},
		{setup: redisWith(redislockName), generator: through(pooledRedislock)},
		{setup: redisWith("redislock with `AutoPipeline`"), generator: through(pipelinedRedislock)},
		{setup: setup{name: "etcd's `Mutex`", product: etcd}, generator: through(etcdMutexes)},
		{setup: setup{name: "caddylock, TLS", product: caddylock, useTLS: true}, generator: through(caddylockClient)},
		{setup: setup{name: "redislock, TLS", product: redisServer, useTLS: true}, generator: through(pooledRedislock)},
	}
	loads := connections(1, manyCallers)
	s.compare(loads, rows...)
	addRates(s.libraryTable("Go"), loads, rows...)
}

// versionOf returns the version of a module in this program.
func versionOf(module string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			if dep.Path == module {
				return strings.TrimPrefix(dep.Version, "v")
			}
		}
	}
	return ""
}

// through returns a generator whose callers share one client. Each locks one new key after another.
func through(open library) generator {
	return func(s *suite, v *service, w load.Workload) (turn, error) {
		lock, err := open(v)
		if err != nil {
			return nil, err
		}
		callers := make([]caller, w.Connections)
		for i := range callers {
			callers[i] = func(*load.Histogram) (int, error) { return 1, lock.pair(s.ctx, orderKey()) }
		}
		return s.repeat(v, callers), nil
	}
}

// eachThrough is like through, but each caller has its own client.
func eachThrough(open library) generator {
	return func(s *suite, v *service, w load.Workload) (turn, error) {
		callers := make([]caller, w.Connections)
		for i := range callers {
			lock, err := open(v)
			if err != nil {
				return nil, err
			}
			callers[i] = func(*load.Histogram) (int, error) { return 1, lock.pair(s.ctx, orderKey()) }
		}
		return s.repeat(v, callers), nil
	}
}

// caddylockClient has the default options, which include automatic renewal.
func caddylockClient(v *service) (lockFunc, error) {
	c, err := v.lockClient()
	return func(ctx context.Context, key string) (heldLock, error) { return c.Acquire(ctx, key) }, err
}

// lockClient opens a Go client, which disconnect closes.
func (v *service) lockClient() (*client.Client, error) { return v.lockClientAt(v.addrs...) }

func (v *service) lockClientAt(addrs ...string) (*client.Client, error) {
	options := v.clientOptions
	if config := v.clientTLS(); config != nil {
		options = []client.Option{client.WithTLS(config)}
	}
	c, err := client.New(addrs, options...)
	if err != nil {
		return nil, err
	}
	v.closers = append(v.closers, func() { workload.CloseNow(c) })
	return c, nil
}

func pooledRedislock(v *service) (lockFunc, error) {
	return redislockOn(v.redisClient()), nil
}

// pipelinedRedislock uses go-redis's experimental AutoPipeline, which batches the commands of
// concurrent callers as caddylock's client does.
func pipelinedRedislock(v *service) (lockFunc, error) {
	pipeliner, err := v.redisClient().AutoPipeline()
	if err != nil {
		return nil, err
	}
	return redislockOn(pipeliner), nil
}

// redisClient has a connection for every caller. With the default of ten for each core, callers would
// wait for the pool.
func (v *service) redisClient() *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: v.addrs[0], PoolSize: manyCallers, TLSConfig: v.clientTLS()})
	v.closeLater(c.Close)
	return c
}

func redislockOn(c redislock.RedisClient) lockFunc {
	locker := redislock.New(c)
	return func(ctx context.Context, key string) (heldLock, error) {
		return locker.Obtain(ctx, key, 30*time.Second, nil)
	}
}

func etcdMutexes(v *service) (lockFunc, error) {
	session, err := v.etcdSession(v.addrs...)
	return func(ctx context.Context, key string) (heldLock, error) {
		m := concurrency.NewMutex(session, key)
		return etcdMutex{m}, m.Lock(ctx)
	}, err
}

type etcdMutex struct{ *concurrency.Mutex }

func (m etcdMutex) Release(ctx context.Context) error { return m.Unlock(ctx) }
