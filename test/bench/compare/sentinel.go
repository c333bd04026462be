package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/caddylock/caddylock/test/workload"
)

const (
	// sentinels is the number of Sentinel processes. They decide by majority.
	sentinels = 3
	// masterName is the name under which they monitor Redis.
	masterName = "locks"
	// sentinelConfig declares a silent node dead after 2 seconds, like caddylock. Sentinel's own
	// default is 30 seconds.
	sentinelConfig = `bind 127.0.0.1
port %s
sentinel monitor ` + masterName + ` %s %s 2
sentinel down-after-milliseconds ` + masterName + ` 2000
`
)

// discardLogger keeps go-redis from logging every refused connection during a failover.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

func startRedisWithSentinels(ctx context.Context, s *service) error {
	if err := startRedis(ctx, s); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(s.addrs[0])
	if err != nil {
		return err
	}
	sentinelAddrs, err := freeAddrs(sentinels)
	if err != nil {
		return err
	}
	for i, addr := range sentinelAddrs {
		_, own, _ := net.SplitHostPort(addr)
		config := filepath.Join(s.dir, fmt.Sprintf("sentinel%d.conf", i))
		if err := os.WriteFile(config, fmt.Appendf(nil, sentinelConfig, own, host, port), 0o600); err != nil {
			return err
		}
		if err := s.run(nil, redisProgram, config, "--sentinel"); err != nil {
			return err
		}
	}
	s.addrs = sentinelAddrs
	return s.active().await(ctx, func(ctx context.Context) error {
		for _, addr := range sentinelAddrs {
			if err := checkDiscovery(ctx, addr, s.standbys); err != nil {
				return err
			}
		}
		return nil
	})
}

// checkDiscovery returns an error until a sentinel has found all replicas and other sentinels.
func checkDiscovery(ctx context.Context, addr string, replicas int) error {
	c := redis.NewSentinelClient(&redis.Options{Addr: addr})
	defer func() { _ = c.Close() }()
	master, err := c.Master(ctx, masterName).Result()
	if err != nil {
		return err
	}
	if master["num-slaves"] != fmt.Sprint(replicas) || master["num-other-sentinels"] != fmt.Sprint(sentinels-1) {
		return fmt.Errorf("the sentinel at %s knows %s replicas and %s other sentinels",
			addr, master["num-slaves"], master["num-other-sentinels"])
	}
	return nil
}

// sentinelClient uses the failover client of go-redis, which asks the sentinels for the master.
func sentinelClient(s *service) (workload.PairFunc, error) {
	redis.SetLogger(discardLogger{})
	c := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: masterName, SentinelAddrs: s.addrs})
	s.closers = append(s.closers, func() { _ = c.Close() })
	release := redis.NewScript(releaseScript)
	return func(ctx context.Context, key string) error {
		value := rand.Text()
		granted, err := c.SetNX(ctx, key, value, lease).Result()
		if err != nil {
			return err
		}
		if !granted {
			return fmt.Errorf("%q is already held", key)
		}
		return release.Run(ctx, c, []string{key}, value).Err()
	}, nil
}

// sentinelFailover requests a failover and waits until the master has changed.
func sentinelFailover(ctx context.Context, s *service) error {
	c := redis.NewSentinelClient(&redis.Options{Addr: s.addrs[0]})
	defer func() { _ = c.Close() }()
	before, err := c.GetMasterAddrByName(ctx, masterName).Result()
	if err != nil {
		return err
	}
	if err := c.Failover(ctx, masterName).Err(); err != nil {
		return err
	}
	return s.active().await(ctx, func(ctx context.Context) error {
		now, err := c.GetMasterAddrByName(ctx, masterName).Result()
		if err == nil && slices.Equal(now, before) {
			err = errors.New("the active node is still the same")
		}
		return err
	})
}
