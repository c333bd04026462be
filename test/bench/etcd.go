package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// etcd syncs every write to the disk before it replies, and in a cluster waits for a majority. With
// TLS it also checks users.
var etcd = &product{program: "etcd", tool: "go.etcd.io/etcd/server/v3", start: startEtcd, connect: func(v *service, _ bool) (locker, error) {
	session, err := v.etcdSession(v.addrs[0])
	return &etcdLocker{session: session}, err
}}

func startEtcd(ctx context.Context, v *service) error {
	addrs, err := freeAddrs(2 * v.nodes())
	if err != nil {
		return err
	}
	peers := addrs[copy(v.addrs, addrs):]
	scheme, security := v.etcdSecurity()
	var cluster []string
	for i, peer := range peers {
		cluster = append(cluster, fmt.Sprintf("%d=%s%s", i, scheme, peer))
	}
	for i, addr := range v.addrs {
		cmd := exec.Command(v.executable, "--name", fmt.Sprint(i), "--data-dir", filepath.Join(v.dir, fmt.Sprint(i)),
			"--listen-client-urls", scheme+addr, "--advertise-client-urls", scheme+addr,
			"--listen-peer-urls", scheme+peers[i], "--initial-advertise-peer-urls", scheme+peers[i],
			"--initial-cluster", strings.Join(cluster, ","), "--log-level", "error", "--logger", "zap")
		cmd.Args = append(cmd.Args, security...)
		if err := v.run(cmd); err != nil {
			return err
		}
	}
	client, err := v.etcdClient(v.addrs...)
	if err != nil {
		return err
	}
	defer v.disconnect()
	err = v.active().await(ctx, func(ctx context.Context) error { return v.putLeaderFirst(ctx, client) })
	if err != nil || !v.useTLS {
		return err
	}

	v.etcdUser = "orders"
	return enableEtcdUsers(ctx, client, v.etcdUser)
}

// etcdSecurity returns the scheme of the URLs, and the arguments for TLS and users. Passwords get the
// cheapest hash, which matters only while clients connect.
func (v *service) etcdSecurity() (scheme string, args []string) {
	c := v.certificate
	if c == nil {
		return "http://", nil
	}
	return "https://", []string{
		"--cert-file", c.certFile, "--key-file", c.keyFile, "--bcrypt-cost", "4",
		"--peer-cert-file", c.certFile, "--peer-key-file", c.keyFile, "--peer-trusted-ca-file", c.caFile,
	}
}

// enableEtcdUsers adds a user who may use the keys of orderKey, and the root that etcd requires. The name
// of each is also its password and its role.
func enableEtcdUsers(ctx context.Context, c *clientv3.Client, user string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for _, name := range []string{"root", user} {
		if _, err := c.RoleAdd(ctx, name); err != nil {
			return err
		}
		if _, err := c.UserAdd(ctx, name, name); err != nil {
			return err
		}
		if _, err := c.UserGrantRole(ctx, name, name); err != nil {
			return err
		}
	}

	readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
	if _, err := c.RoleGrantPermission(ctx, user, orderPrefix, clientv3.GetPrefixRangeEnd(orderPrefix), readWrite); err != nil {
		return err
	}
	_, err := c.AuthEnable(ctx)
	return err
}

func (v *service) putLeaderFirst(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	for i, addr := range v.addrs {
		status, err := client.Status(ctx, addr)
		if err != nil {
			return err
		}
		if status.Leader == status.Header.MemberId {
			v.addrs[0], v.addrs[i] = v.addrs[i], v.addrs[0]
			v.processes[0], v.processes[i] = v.processes[i], v.processes[0]
			return nil
		}
	}
	return errors.New("etcd has no leader")
}

func (v *service) etcdClient(addrs ...string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: addrs, DialTimeout: patience, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: callTimeout, // gRPC allows no shorter interval.
		TLS: v.clientTLS(), Username: v.etcdUser, Password: v.etcdUser,
	})
	if err == nil {
		v.closeLater(client.Close)
	}
	return client, err
}

// etcdSession opens a client with one lease for all its locks.
func (v *service) etcdSession(addrs ...string) (*concurrency.Session, error) {
	client, err := v.etcdClient(addrs...)
	if err != nil {
		return nil, err
	}
	return concurrency.NewSession(client)
}

// etcdLocker uses the mutexes of etcd's Go client, with a goroutine for each request in flight.
type etcdLocker struct {
	session *concurrency.Session
	held    []*concurrency.Mutex
}

// acquire returns the revision of a grant as its token.
func (l *etcdLocker) acquire(keys []string) (token, error) {
	l.held = l.held[:0]
	for _, key := range keys {
		l.held = append(l.held, concurrency.NewMutex(l.session, key))
	}
	if err := l.each((*concurrency.Mutex).Lock); err != nil {
		return nil, err
	}
	return strconv.AppendInt(nil, l.held[0].Header().Revision, 10), nil
}

func (l *etcdLocker) release([]string) error { return l.each((*concurrency.Mutex).Unlock) }

func (l *etcdLocker) each(call func(*concurrency.Mutex, context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	errs := make([]error, len(l.held))
	var calls sync.WaitGroup
	for i, m := range l.held[1:] {
		calls.Go(func() { errs[i+1] = call(m, ctx) })
	}
	errs[0] = call(l.held[0], ctx)
	calls.Wait()
	return cmp.Or(errs...)
}
