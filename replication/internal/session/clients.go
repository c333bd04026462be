package session

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// ClientRetention is how long a client without connections is remembered. It far exceeds the
	// time that an abandoned connection can sit in an accept queue.
	ClientRetention = time.Minute
	// maxAbsentClients bounds the number of such clients.
	maxAbsentClients = 1 << 16
)

// clientName identifies a client that has said hello. The same ID under two identities is two
// clients.
type clientName struct{ id, identity string }

// clientTable tracks the numbered connections of each named client, so that a connection that its
// client has given up is never served. The zero value is ready, and safe for concurrent use.
type clientTable struct {
	mu sync.Mutex
	// byID has one client for each identity that has used the ID. That is usually one.
	byID map[string][]*namedClient
	// absent has the clients without a connection, longest absent first.
	absent list.List
}

// namedClient is one named client.
type namedClient struct {
	name  clientName
	conns map[uint64]*Conn
	// lastConnNumber is the greatest number that was opened or given up.
	lastConnNumber uint64

	absentSince lockcore.Instant
	inAbsent    *list.Element
}

// open registers a connection. It returns nil unless the number exceeds all earlier ones.
func (cs *clientTable) open(name clientName, number uint64, conn *Conn) *namedClient {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.lookup(name)
	if number <= c.lastConnNumber {
		return nil
	}
	cs.attach(c, number, conn)
	return c
}

// rename moves a connection to its client's new identity after a change of the rules, so that the
// client can still give it up. It returns the client that has the connection now.
func (cs *clientTable) rename(old *namedClient, identity string, number uint64, now lockcore.Instant) *namedClient {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	renamed := cs.lookup(clientName{old.name.id, identity})
	if _, taken := renamed.conns[number]; taken {
		return old
	}
	cs.attach(renamed, number, old.conns[number])
	cs.detach(old, number, now)
	return renamed
}

// giveUp bars a connection number, even if that connection has not arrived yet. It returns the
// connection if it is open.
func (cs *clientTable) giveUp(c *namedClient, number uint64) *Conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.lastConnNumber = max(c.lastConnNumber, number)
	return c.conns[number]
}

// close removes a connection.
func (cs *clientTable) close(c *namedClient, number uint64, now lockcore.Instant) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.detach(c, number, now)
}

// prune forgets the clients that have been absent for ClientRetention.
func (cs *clientTable) prune(now lockcore.Instant) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for cs.absent.Len() > 0 && cs.absent.Front().Value.(*namedClient).absentSince.Add(ClientRetention) <= now {
		cs.forgetOldest()
	}
}

// Absence reports whether a holder's client is away, which means that it has an ID but no connection, and for
// how long. That is at most ClientRetention. Only the active node's answer means anything, because a client
// need not connect to a standby.
func (s *Server) Absence(holder *lockcore.Owner) (d time.Duration, away bool) {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	return s.clients.absence(holder, anyIdentity, s.Env.Now())
}

// anyIdentity stands for all identities. No client can have this name.
const anyIdentity = "\x00any"

// absence implements [Server.Absence]. An unknown client has been away for ClientRetention. A reload can rename
// a client while its locks keep the old identity, so the client is also looked up under otherIdentity. The
// caller holds the mutex.
func (cs *clientTable) absence(holder *lockcore.Owner, otherIdentity string, now lockcore.Instant) (d time.Duration, away bool) {
	if holder.Client == "" {
		return 0, false
	}

	d = ClientRetention
	for _, c := range cs.byID[holder.Client] {
		isHolder := c.name.identity == holder.Identity || c.name.identity == otherIdentity || otherIdentity == anyIdentity
		if !isHolder {
			continue
		}
		if len(c.conns) > 0 {
			return 0, false
		}
		d = min(d, now.Since(c.absentSince))
	}
	return d, true
}

// lookup returns a client, and adds it if it is unknown.
func (cs *clientTable) lookup(name clientName) *namedClient {
	for _, c := range cs.byID[name.id] {
		if c.name == name {
			return c
		}
	}

	if cs.byID == nil {
		cs.byID = make(map[string][]*namedClient)
	}
	c := &namedClient{name: name, conns: make(map[uint64]*Conn, 1)}
	cs.byID[name.id] = append(cs.byID[name.id], c)
	return c
}

func (cs *clientTable) attach(c *namedClient, number uint64, conn *Conn) {
	if c.inAbsent != nil {
		cs.absent.Remove(c.inAbsent)
		c.inAbsent = nil
	}
	c.lastConnNumber = max(c.lastConnNumber, number)
	c.conns[number] = conn
}

func (cs *clientTable) detach(c *namedClient, number uint64, now lockcore.Instant) {
	delete(c.conns, number)
	if len(c.conns) > 0 || c.inAbsent != nil {
		return
	}
	c.absentSince, c.inAbsent = now, cs.absent.PushBack(c)
	if cs.absent.Len() > maxAbsentClients {
		cs.forgetOldest()
	}
}

func (cs *clientTable) forgetOldest() {
	c := cs.absent.Remove(cs.absent.Front()).(*namedClient)
	c.inAbsent = nil
	id := c.name.id
	cs.byID[id] = slices.DeleteFunc(cs.byID[id], func(other *namedClient) bool { return other == c })
	if len(cs.byID[id]) == 0 {
		delete(cs.byID, id)
	}
}
