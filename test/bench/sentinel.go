package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/redis/go-redis/v9"
)

// sentinel is Redis with three Sentinel processes. The addresses of its service are theirs.
var sentinel = &product{program: redisServer.program, start: startSentinels}

const (
	masterName = "locks"
	// sentinelConfig declares a silent node dead after 2 seconds, like caddylock. Sentinel's own
	// default is 30 seconds.
	sentinelConfig = `bind 127.0.0.1
port %s
sentinel monitor ` + masterName + ` 127.0.0.1 %s 2
sentinel down-after-milliseconds ` + masterName + ` 2000
`
)

func startSentinels(ctx context.Context, v *service) (err error) {
	if err := startRedis(ctx, v); err != nil {
		return err
	}
	master := v.addrs[0]
	if v.addrs, err = freeAddrs(3); err != nil {
		return err
	}
	for _, addr := range v.addrs {
		config := filepath.Join(v.dir, portOf(addr)+".conf")
		if err := os.WriteFile(config, fmt.Appendf(nil, sentinelConfig, portOf(addr), portOf(master)), 0o600); err != nil {
			return err
		}
		if err := v.run(exec.Command(v.executable, config, "--sentinel")); err != nil {
			return err
		}
	}
	for _, addr := range v.addrs {
		err := v.awaitMaster(ctx, addr, func(m map[string]string) bool {
			return m["num-slaves"] == "2" && m["num-other-sentinels"] == "2"
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitMaster waits until a sentinel's facts about the master satisfy ok.
func (v *service) awaitMaster(ctx context.Context, addr string, ok func(facts map[string]string) bool) error {
	redis.SetLogger(discardLogger{})
	c := redis.NewSentinelClient(&redis.Options{Addr: addr})
	defer func() { _ = c.Close() }()
	return v.active().await(ctx, func(ctx context.Context) error {
		facts, err := c.Master(ctx, masterName).Result()
		if err == nil && !ok(facts) {
			err = fmt.Errorf("the sentinel at %s still reports %v", addr, facts)
		}
		return err
	})
}

// discardLogger keeps go-redis from logging every refused connection.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

// sentinelClient uses the failover client of go-redis, which asks the sentinels for the master. With its
// default of five tries at a dial, it would give up during a failover, and then dial only once a second.
func sentinelClient(v *service) (lockFunc, error) {
	c := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: masterName, SentinelAddrs: v.addrs, ContextTimeoutEnabled: true,
		DialerRetries: int(patience / retryDelay), DialerRetryTimeout: retryDelay,
	})
	v.closeLater(c.Close)
	return redislockOn(c), nil
}

// sentinelHandoff requests a failover and waits until the master has changed.
func sentinelHandoff(ctx context.Context, v *service) error {
	c := redis.NewSentinelClient(&redis.Options{Addr: v.addrs[0]})
	defer func() { _ = c.Close() }()
	before, err := c.Master(ctx, masterName).Result()
	if err != nil {
		return err
	}
	if err := c.Failover(ctx, masterName).Err(); err != nil {
		return err
	}
	return v.awaitMaster(ctx, v.addrs[0], func(m map[string]string) bool { return m["port"] != before["port"] })
}
