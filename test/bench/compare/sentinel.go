package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/redis/go-redis/v9"
)

const (
	// sentinels watch over a Redis with replicas, and decide by a majority.
	sentinels = 3
	// watchedName is what they call it.
	watchedName = "locks"
	// sentinelConfig has them take a silent node for dead after 2 seconds, as a node of
	// caddylock does. Their own default is 30.
	sentinelConfig = `bind 127.0.0.1
port %s
sentinel monitor ` + watchedName + ` %s %s 2
sentinel down-after-milliseconds ` + watchedName + ` 2000
`
)

// quiet keeps the client of Redis from logging each connection that is refused while nobody
// is active.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

func startRedisWithSentinels(ctx context.Context, s *service) error {
	if err := startRedis(ctx, s); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(s.addrs[0])
	if err != nil {
		return err
	}
	watching, err := freeAddrs(sentinels)
	if err != nil {
		return err
	}
	for i, addr := range watching {
		_, own, _ := net.SplitHostPort(addr)
		config := filepath.Join(s.dir, fmt.Sprintf("sentinel%d.conf", i))
		if err := os.WriteFile(config, fmt.Appendf(nil, sentinelConfig, own, host, port), 0o600); err != nil {
			return err
		}
		if err := s.run(nil, redisProgram, config, "--sentinel"); err != nil {
			return err
		}
	}
	s.addrs = watching
	return s.active().await(ctx, func(ctx context.Context) error {
		for _, addr := range watching {
			if err := knowsAll(ctx, addr, s.standbys); err != nil {
				return err
			}
		}
		return nil
	})
}

// knowsAll fails as long as a sentinel has not found the replicas and the other sentinels.
func knowsAll(ctx context.Context, addr string, replicas int) error {
	c := redis.NewSentinelClient(&redis.Options{Addr: addr})
	defer c.Close()
	watched, err := c.Master(ctx, watchedName).Result()
	if err != nil {
		return err
	}
	if watched["num-slaves"] != fmt.Sprint(replicas) || watched["num-other-sentinels"] != fmt.Sprint(sentinels-1) {
		return fmt.Errorf("the sentinel at %s knows %s replicas and %s other sentinels",
			addr, watched["num-slaves"], watched["num-other-sentinels"])
	}
	return nil
}

// sentinelClient uses the client of Redis that asks the sentinels for the active node.
func sentinelClient(s *service) (pairer, error) {
	redis.SetLogger(quiet{})
	c := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: watchedName, SentinelAddrs: s.addrs})
	s.closers = append(s.closers, func() { _ = c.Close() })
	release := redis.NewScript(releaseScript)
	return func(ctx context.Context, key string) error {
		value := rand.Text()
		granted, err := c.SetNX(ctx, key, value, lease).Result()
		if err != nil {
			return err
		}
		if !granted {
			return fmt.Errorf("somebody else holds %q", key)
		}
		return release.Run(ctx, c, []string{key}, value).Err()
	}, nil
}

// sentinelFailover asks for another active node and waits until there is one.
func sentinelFailover(ctx context.Context, s *service) error {
	c := redis.NewSentinelClient(&redis.Options{Addr: s.addrs[0]})
	defer c.Close()
	before, err := c.GetMasterAddrByName(ctx, watchedName).Result()
	if err != nil {
		return err
	}
	if err := c.Failover(ctx, watchedName).Err(); err != nil {
		return err
	}
	return s.active().await(ctx, func(ctx context.Context) error {
		now, err := c.GetMasterAddrByName(ctx, watchedName).Result()
		if err == nil && strings.Join(now, ":") == strings.Join(before, ":") {
			err = errors.New("the active node is still the same")
		}
		return err
	})
}
