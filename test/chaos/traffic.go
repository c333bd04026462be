//go:build linux

package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// traffic records the requests and replies on the clients' connections during a round.
type traffic struct {
	now func() instant

	mu       sync.Mutex
	acquires map[acquireID]*wireAcquire
	// renewals holds, by token, the writes that had a renewal.
	renewals map[uint64][]write
	// renewedAtGranter holds, by token, the send time of the last renewal that the granting node
	// itself confirmed.
	renewedAtGranter map[uint64]instant
}

// write is one call of a connection's Write.
type write struct {
	conn *conn
	at   instant
}

// acquireID identifies an acquire across connections.
type acquireID struct {
	client int
	tag    uint64
}

// wireAcquire is an acquire as seen on the connections.
type wireAcquire struct {
	key   string
	token uint64 // 0 until it is granted
	// sent is when it was last sent. tries exceeds 1 if the client resent it after a lost
	// connection or a change of the active node.
	sent  instant
	tries int
	// queued is an instant by which the server certainly had it, or 0 if none is known.
	queued instant
}

func newTraffic(now func() instant) *traffic {
	return &traffic{now: now, acquires: make(map[acquireID]*wireAcquire), renewals: make(map[uint64][]write), renewedAtGranter: make(map[uint64]instant)}
}

// conn is a client connection whose lines are recorded.
type conn struct {
	net.Conn
	traffic *traffic
	client  int
	// nodeIndex is the server's position in the list of peers.
	nodeIndex uint64
	// in holds an incomplete line. Only the reader uses it.
	in []byte

	// traffic.mu guards the remaining fields.
	sent         int                // number of requests so far
	seqs         map[uint64]int     // sequence number of each request, by tag
	unread       []unread           // acquires that the server may not have read yet
	renewalsSent map[uint64]instant // send time of each renewal, by tag
}

type unread struct {
	*wireAcquire
	seq int
}

func (tr *traffic) observe(c net.Conn, client int, nodeIndex uint64) net.Conn {
	return &conn{Conn: c, traffic: tr, client: client, nodeIndex: nodeIndex, seqs: make(map[uint64]int), renewalsSent: make(map[uint64]instant)}
}

// Write records the requests before it sends them. The client writes whole lines.
func (c *conn) Write(b []byte) (int, error) {
	c.traffic.mu.Lock()
	now := c.traffic.now()
	for line := range bytes.Lines(b) {
		var r wire.Request
		if wire.ParseRequest(bytes.TrimSuffix(line, []byte("\n")), &r) == nil {
			c.request(&r, now)
		}
	}
	c.traffic.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *conn) request(r *wire.Request, now instant) {
	c.sent++
	if r.Tag != 0 {
		c.seqs[r.Tag] = c.sent
	}
	switch r.Op {
	case wire.OpAcquire:
		id := acquireID{c.client, r.Tag}
		a := c.traffic.acquires[id]
		if a == nil {
			a = &wireAcquire{key: string(r.Key)}
			c.traffic.acquires[id] = a
		}
		a.sent, a.tries = now, a.tries+1
		c.unread = append(c.unread, unread{a, c.sent})
	case wire.OpKeep:
		c.renewalsSent[r.Tag] = now
		c.traffic.renewals[r.Token] = append(c.traffic.renewals[r.Token], write{c, now})
	}
}

// Read records the replies that it returns.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.in = append(c.in, b[:n]...)
	c.traffic.mu.Lock()
	defer c.traffic.mu.Unlock()
	for {
		line, rest, ok := bytes.Cut(c.in, []byte("\n"))
		if !ok {
			return n, err
		}
		var r wire.Reply
		if wire.ParseReply(line, &r) == nil {
			c.reply(&r)
		}
		c.in = rest
	}
}

// reply records a reply. A server processes a connection's requests in order, so the reply also
// proves that all earlier requests have been processed.
func (c *conn) reply(r *wire.Reply) {
	seq := c.seqs[r.Tag]
	delete(c.seqs, r.Tag)
	switch r.Kind {
	case wire.KindGranted:
		if a := c.traffic.acquires[acquireID{c.client, r.Tag}]; a != nil {
			a.token = r.Token
		}
	case wire.KindKept:
		if c.nodeIndex == nodeIndex(r.Token) {
			c.traffic.renewedAtGranter[r.Token] = c.renewalsSent[r.Tag]
		}
		delete(c.renewalsSent, r.Tag)
	case wire.KindReleased, wire.KindQueried:
	default:
		return
	}
	for len(c.unread) > 0 && c.unread[0].seq < seq {
		if a := c.unread[0]; a.queued == 0 {
			a.queued = c.traffic.now()
		}
		c.unread = c.unread[1:]
	}
}

// endAtGranter returns the earliest instant at which the granting node may expire a lock. During a
// partition, that node does not see renewals that other nodes confirm.
func (tr *traffic) endAtGranter(a *attempt) instant {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return min(a.deadline, max(a.acquireStart, tr.renewedAtGranter[a.token])+a.lease)
}

// checkFIFO checks that waiters got their key in order of arrival. It compares two waiters only if
// their order is certain: neither resent its acquire, and the first was queued before the second
// was sent. It returns the number of adjacent pairs with a certain order.
func (tr *traffic) checkFIFO() (orderedPairs int, err error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	type queue struct {
		key  string
		term uint64
	}
	queues := make(map[queue][]*wireAcquire)
	for _, a := range tr.acquires {
		if a.token != 0 && a.tries == 1 {
			q := queue{a.key, term(a.token)}
			queues[q] = append(queues[q], a)
		}
	}
	for q, waiters := range queues {
		slices.SortFunc(waiters, func(a, b *wireAcquire) int { return cmp.Compare(a.token, b.token) })
		var first *wireAcquire // the earliest queued among the later grants
		for i, a := range slices.Backward(waiters) {
			if first != nil && first.queued < a.sent {
				return orderedPairs, fmt.Errorf("%s: token %d went to an acquire sent at %s, ahead of token %d for one queued by %s",
					q.key, a.token, a.sent, first.token, first.queued)
			}
			if i > 0 && waiters[i-1].queued != 0 && waiters[i-1].queued < a.sent {
				orderedPairs++
			}
			if a.queued != 0 && (first == nil || a.queued < first.queued) {
				first = a
			}
		}
	}
	return orderedPairs, nil
}

// checkRenewals checks that clients stop renewing a lock once it has ended. It allows one late
// write on each connection, because the attempts of a slow renewal may have been queued already.
func (tr *traffic) checkRenewals(attempts []*attempt) error {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, a := range attempts {
		end, firstLate := max(a.heldUntil, a.releaseEnd), map[*conn]instant{}
		for _, w := range tr.renewals[a.token] {
			if first, ok := firstLate[w.conn]; ok && w.at != first {
				return fmt.Errorf("%s; it was still renewed at %s and at %s", a, first, w.at)
			}
			if w.at > end {
				firstLate[w.conn] = w.at
			}
		}
	}
	return nil
}
