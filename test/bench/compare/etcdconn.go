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
)

// maxEtcdClients is how many connections the sessions of etcd share at most, which costs it
// less than one for each.
const maxEtcdClients = 64

// etcdPool has the sessions of etcd that no connection uses. Making one takes longer than
// most other things that one does with it.
type etcdPool struct {
	newClient func() (*clientv3.Client, error)

	mu       sync.Mutex
	clients  []*clientv3.Client
	idle     []*concurrency.Session
	sessions int
}

// dial returns a connection whose other end does with etcd's mutexes what a lane asks for.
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

// etcdConn is the lane's end.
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

	mu      sync.Mutex // of writes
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

// acquire returns the revision of the grant, which is greater than that of the one before.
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
		return fmt.Errorf("nobody holds %q", key)
	}
	return m.(*concurrency.Mutex).Unlock(ctx)
}

// readRevision takes any: those of different keys may come in another order than they grow.
func readRevision(text []byte) (token []byte, ok bool) { return text, len(text) > 0 }

// etcdMutexes uses the client of etcd with all members, and one session.
func etcdMutexes(s *service) (pairer, error) {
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
