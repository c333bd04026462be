package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/load"
)

const etcdProgram = "etcd"

// startEtcd starts one member per node. Whatever the setting, etcd persists and replicates every
// write before it replies.
func startEtcd(ctx context.Context, s *service) error {
	addrs, err := freeAddrs(2 * (s.standbys + 1))
	if err != nil {
		return err
	}
	members, peers := addrs[:s.standbys+1], addrs[s.standbys+1:]
	s.addrs = members
	if err := s.runEtcd(members, peers); err != nil {
		return err
	}
	leader, err := s.awaitLeader(ctx, members)
	if err != nil {
		return err
	}
	pool := &etcdPool{newClient: func() (*clientv3.Client, error) { return s.etcdClient(members[leader]) }}
	s.closers = append(s.closers, pool.close)
	s.dial = func(context.Context, load.Workload) (net.Conn, error) { return pool.dial() }
	s.readGrant = readRevision
	// The leader comes first.
	s.processes[0], s.processes[leader] = s.processes[leader], s.processes[0]
	return nil
}

func (s *service) runEtcd(members, peers []string) error {
	scheme := "http://"
	var security []string
	if s.certificate != nil {
		scheme, security = "https://", []string{"--cert-file", s.certificate.certFile, "--key-file", s.certificate.keyFile}
	}
	var cluster []string
	for i, peer := range peers {
		cluster = append(cluster, fmt.Sprintf("%d=http://%s", i, peer))
	}
	for i := range members {
		args := append([]string{
			"--name", fmt.Sprint(i),
			"--data-dir", filepath.Join(s.dir, fmt.Sprint("etcd", i)),
			"--listen-client-urls", scheme + members[i], "--advertise-client-urls", scheme + members[i],
			"--listen-peer-urls", "http://" + peers[i], "--initial-advertise-peer-urls", "http://" + peers[i],
			"--initial-cluster", strings.Join(cluster, ","),
			"--log-level", "error", "--logger", "zap",
		}, security...)
		if err := s.run(nil, etcdProgram, args...); err != nil {
			return err
		}
	}
	return nil
}

func (s *service) etcdClient(addrs ...string) (*clientv3.Client, error) {
	config := clientv3.Config{Endpoints: addrs, DialTimeout: startTimeout, Logger: zap.NewNop()}
	if s.certificate != nil {
		config.TLS = s.certificate.clientConfig.Clone()
	}
	return clientv3.New(config)
}

// awaitLeader waits for a leader and returns its index in members.
func (s *service) awaitLeader(ctx context.Context, members []string) (leader int, err error) {
	client, err := s.etcdClient(members...)
	if err != nil {
		return 0, err
	}
	defer func() { _ = client.Close() }()
	err = s.active().await(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		for i, addr := range members {
			status, err := client.Status(ctx, addr)
			if err != nil {
				return err
			}
			if status.Leader == status.Header.MemberId {
				leader = i
				return nil
			}
		}
		return errors.New("etcd has no leader")
	})
	return leader, err
}
