package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/internal/load"
)

const redisProgram = "redis-server"

// startRedis starts Redis without persistence, which is its fastest setting.
func startRedis(ctx context.Context, s *service) error {
	return startRedisWith(ctx, s, "--save", "", "--appendonly", "no")
}

// startPersistentRedis starts Redis with an append-only file and the given value of appendfsync.
func startPersistentRedis(fsync string) func(context.Context, *service) error {
	return func(ctx context.Context, s *service) error {
		return startRedisWith(ctx, s, "--save", "", "--appendonly", "yes", "--appendfsync", fsync)
	}
}

func startRedisWith(ctx context.Context, s *service, options ...string) error {
	addrs, err := freeAddrs(s.standbys + 1)
	if err != nil {
		return err
	}
	for i, addr := range addrs {
		if err := s.runRedis(i, addr, addrs[0], options); err != nil {
			return err
		}
	}
	s.addrs = addrs
	acknowledging := 0
	if s.sync {
		acknowledging = s.standbys
	}
	s.dial = func(ctx context.Context, w load.Workload) (net.Conn, error) {
		conn, err := s.connect(ctx, addrs[0])
		if err != nil {
			return nil, err
		}
		c, err := newRedisConn(conn, w.Contended, acknowledging)
		if err != nil {
			conn.Close()
			return nil, err
		}
		if loop, ok := conn.(eventloop.Conn); ok {
			return loopedRedisConn{c, loop}, nil
		}
		return c, nil
	}
	if err := s.awaitDial(ctx); err != nil || s.standbys == 0 {
		return err
	}
	return s.awaitReplicas(ctx, addrs[0])
}

func (s *service) runRedis(i int, addr, first string, options []string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	dir := filepath.Join(s.dir, fmt.Sprint("redis", i))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	// The default equals the largest load, which leaves no room for connections that are closing.
	maxClients := strconv.Itoa(2 * load.MaxConns)
	args := append([]string{"--bind", host, "--dir", dir, "--maxclients", maxClients}, options...)
	if s.certificate == nil {
		args = append(args, "--port", port)
	} else {
		args = append(args, "--port", "0", "--tls-port", port, "--tls-auth-clients", "no",
			"--tls-cert-file", s.certificate.certFile, "--tls-key-file", s.certificate.keyFile)
	}
	if i > 0 {
		firstHost, firstPort, _ := net.SplitHostPort(first)
		args = append(args, "--replicaof", firstHost, firstPort)
	}
	return s.run(nil, redisProgram, args...)
}

func (s *service) awaitReplicas(ctx context.Context, addr string) error {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer func() { _ = client.Close() }()
	return s.active().await(ctx, func(ctx context.Context) error {
		inSync, err := client.Wait(ctx, s.standbys, 100*time.Millisecond).Result()
		if err == nil && inSync < int64(s.standbys) {
			err = fmt.Errorf("%d of %d replicas are in sync", inSync, s.standbys)
		}
		return err
	})
}
