package session

import (
	"container/list"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// ClientRetention is how long a client without connections is remembered. It far exceeds the
	// time that an abandoned connection can sit in an accept queue.
	ClientRetention = time.Minute
	// MaxAbsentClients bounds the number of such clients.
	MaxAbsentClients = 1 << 16
)

// ClientName identifies a client that has said hello. The same ID under two identities is two
// clients.
type ClientName struct{ ID, Identity string }

// Clients tracks the numbered connections of each named client, so that a connection that its
// client has given up is never served. The zero value is ready, and safe for concurrent use.
type Clients struct {
	mu     sync.Mutex
	byName map[ClientName]*Client
	// absent has the clients without a connection, longest absent first.
	absent list.List
}

// Client is one named client.
type Client struct {
	name  ClientName
	conns map[uint64]*Conn
	// lastConnNumber is the greatest number that was opened or given up.
	lastConnNumber uint64

	absentSince lockcore.Instant
	inAbsent    *list.Element
}

// Open registers a connection. It returns nil unless the number exceeds all earlier ones.
func (cs *Clients) Open(name ClientName, number uint64, conn *Conn) *Client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.lookup(name)
	if number <= c.lastConnNumber {
		return nil
	}
	cs.attach(c, number, conn)
	return c
}

// Rename moves a connection to its client's new identity after a change of the rules, so that the
// client can still give it up. It returns the client that has the connection now.
func (cs *Clients) Rename(old *Client, identity string, number uint64, now lockcore.Instant) *Client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	renamed := cs.lookup(ClientName{old.name.ID, identity})
	if _, taken := renamed.conns[number]; taken {
		return old
	}
	cs.attach(renamed, number, old.conns[number])
	cs.detach(old, number, now)
	return renamed
}

// GiveUp bars a connection number, even if that connection has not arrived yet. It returns the
// connection if it is open.
func (cs *Clients) GiveUp(c *Client, number uint64) *Conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.lastConnNumber = max(c.lastConnNumber, number)
	return c.conns[number]
}

// Close removes a connection.
func (cs *Clients) Close(c *Client, number uint64, now lockcore.Instant) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.detach(c, number, now)
}

// Prune forgets the clients that have been absent for ClientRetention.
func (cs *Clients) Prune(now lockcore.Instant) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for cs.absent.Len() > 0 && cs.absent.Front().Value.(*Client).absentSince.Add(ClientRetention) <= now {
		cs.forgetOldest()
	}
}

func (cs *Clients) lookup(name ClientName) *Client {
	if cs.byName == nil {
		cs.byName = make(map[ClientName]*Client)
	}
	if cs.byName[name] == nil {
		cs.byName[name] = &Client{name: name, conns: make(map[uint64]*Conn, 1)}
	}
	return cs.byName[name]
}

func (cs *Clients) attach(c *Client, number uint64, conn *Conn) {
	if c.inAbsent != nil {
		cs.absent.Remove(c.inAbsent)
		c.inAbsent = nil
	}
	c.lastConnNumber = max(c.lastConnNumber, number)
	c.conns[number] = conn
}

func (cs *Clients) detach(c *Client, number uint64, now lockcore.Instant) {
	delete(c.conns, number)
	if len(c.conns) > 0 || c.inAbsent != nil {
		return
	}
	c.absentSince, c.inAbsent = now, cs.absent.PushBack(c)
	if cs.absent.Len() > MaxAbsentClients {
		cs.forgetOldest()
	}
}

func (cs *Clients) forgetOldest() {
	c := cs.absent.Remove(cs.absent.Front()).(*Client)
	c.inAbsent = nil
	delete(cs.byName, c.name)
}
