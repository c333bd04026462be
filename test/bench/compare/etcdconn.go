package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/caddylock/caddylock/lockcore/wire"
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
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		(&etcdLocks{session: session, conn: theirs}).serve(ctx, cancel)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle = append(p.idle, session)
	}()
	return &etcdConn{ours, ctx}, nil
}

// etcdConn is the load generator's end of that connection.
type etcdConn struct {
	net.Conn
	ctx context.Context // Its cause is the error that closed the other end.
}

func (c *etcdConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		err = cmp.Or(context.Cause(c.ctx), err)
	}
	return n, err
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
	conn    net.Conn // a net.Pipe, which keeps concurrent writes whole
}

func (e *etcdLocks) serve(ctx context.Context, cancel context.CancelCauseFunc) {
	var running sync.WaitGroup
	for lines := bufio.NewScanner(e.conn); lines.Scan(); {
		line := lines.Text()
		running.Go(func() {
			if err := e.answer(ctx, line); err != nil {
				cancel(err)
				e.conn.Close()
			}
		})
	}
	cancel(nil)
	running.Wait()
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
