package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/workload"
)

// maxEtcdClients limits the connections that the sessions share. Sharing costs etcd less than a
// connection per session.
const maxEtcdClients = 64

// etcdPool reuses etcd sessions, which are expensive to create.
type etcdPool struct {
	newClient func() (*clientv3.Client, error)

	mu       sync.Mutex
	clients  []*clientv3.Client
	idle     []*concurrency.Session
	sessions int
}

// dial returns a connection that translates the lock protocol into calls of etcd's mutexes.
func (p *etcdPool) dial() (net.Conn, error) {
	session, err := p.take()
	if err != nil {
		return nil, err
	}
	ours, theirs := net.Pipe()
	c := &etcdConn{Conn: ours, failure: make(chan error, 1)}
	go func() {
		(&etcdLocks{session: session, conn: theirs, failure: c.failure}).serve()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle = append(p.idle, session)
	}()
	return c, nil
}

// etcdConn is the load generator's end of that connection.
type etcdConn struct {
	net.Conn
	failure chan error // why the other end was closed
}

func (c *etcdConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil {
		return n, nil
	}
	select {
	case cause := <-c.failure:
		return n, cause
	default:
		return n, err
	}
}

func (p *etcdPool) take() (*concurrency.Session, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		session := p.idle[last]
		p.idle = p.idle[:last]
		return session, nil
	}
	if len(p.clients) < maxEtcdClients {
		client, err := p.newClient()
		if err != nil {
			return nil, err
		}
		p.clients = append(p.clients, client)
	}
	session, err := concurrency.NewSession(p.clients[p.sessions%len(p.clients)])
	p.sessions++
	return session, err
}

func (p *etcdPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, client := range p.clients {
		_ = client.Close()
	}
}

// etcdLocks serves one connection with the mutexes of a session.
type etcdLocks struct {
	session *concurrency.Session
	held    sync.Map // *concurrency.Mutex by key

	mu      sync.Mutex // serializes writes to conn
	conn    net.Conn
	failure chan error
}

func (e *etcdLocks) serve() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for lines := bufio.NewScanner(e.conn); lines.Scan(); {
		line := lines.Text()
		running.Go(func() {
			if err := e.answer(ctx, line); err != nil {
				e.fail(err)
			}
		})
	}
	cancel()
	running.Wait()
	e.conn.Close()
}

func (e *etcdLocks) fail(err error) {
	select {
	case e.failure <- err:
	default:
	}
	e.conn.Close()
}

func (e *etcdLocks) answer(ctx context.Context, line string) error {
	var r wire.Request
	if err := wire.ParseRequest([]byte(line), &r); err != nil {
		return err
	}
	answer := wire.Reply{Kind: wire.Kind(r.Op), Token: r.Token, Key: r.Key}
	var err error
	if r.Op == wire.OpAcquire {
		answer.Token, err = e.acquire(ctx, string(r.Key))
	} else {
		err = e.release(ctx, string(r.Key))
	}
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	_, err = e.conn.Write(wire.AppendReply(nil, &answer))
	return err
}

// acquire returns the revision of the grant, which serves as its token.
func (e *etcdLocks) acquire(ctx context.Context, key string) (revision uint64, err error) {
	m := concurrency.NewMutex(e.session, key)
	if err := m.Lock(ctx); err != nil {
		return 0, err
	}
	e.held.Store(key, m)
	return uint64(m.Header().Revision), nil
}

func (e *etcdLocks) release(ctx context.Context, key string) error {
	m, held := e.held.LoadAndDelete(key)
	if !held {
		return fmt.Errorf("%q is not held", key)
	}
	return m.(*concurrency.Mutex).Unlock(ctx)
}

// readRevision accepts any revision, because grants of different keys may arrive out of order.
func readRevision(text []byte) (token []byte, ok bool) { return text, len(text) > 0 }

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
