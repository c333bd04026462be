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

// lines is what clients and servers have said to each other in a round.
type lines struct {
	now func() instant

	mu       sync.Mutex
	acquires map[acquireID]*asking
	// renewals are the moments at which one was sent, by tokens.
	renewals map[uint64][]instant
	// kept is when the last renewal was sent that the node confirmed which had granted the
	// lock, by tokens.
	kept map[uint64]instant
}

// acquireID names an acquire.
type acquireID struct {
	client int
	tag    uint64
}

// asking is an acquire as the server sees it.
type asking struct {
	key   string
	token uint64 // 0 until it is granted
	// sent is when it was sent, tries how often: again after a connection was lost, or
	// the role moved.
	sent  instant
	tries int
	// queued is the moment at which the server certainly had it; 0 if it is not known.
	queued instant
}

func newLines(now func() instant) *lines {
	return &lines{now: now, acquires: make(map[acquireID]*asking), renewals: make(map[uint64][]instant), kept: make(map[uint64]instant)}
}

// conn is a connection of a client's whose lines are noted.
type conn struct {
	net.Conn
	lines  *lines
	client int
	// place is the node's on the list of peers.
	place uint64
	// in has what was read of a line; it is the reader's.
	in []byte

	// The rest is guarded by the mutex of lines. sent counts the requests; orders has
	// their numbers by their tags, and unread the acquires that the server may not have
	// read yet, with theirs. keeps are when renewals were sent, by their tags.
	sent   int
	orders map[uint64]int
	unread []unread
	keeps  map[uint64]instant
}

type unread struct {
	*asking
	order int
}

func (l *lines) observe(c net.Conn, client int, place uint64) net.Conn {
	return &conn{Conn: c, lines: l, client: client, place: place, orders: make(map[uint64]int), keeps: make(map[uint64]instant)}
}

// Write notes the requests before they are sent. The client writes whole lines.
func (c *conn) Write(b []byte) (int, error) {
	c.lines.mu.Lock()
	for line := range bytes.Lines(b) {
		var r wire.Request
		if wire.ParseRequest(bytes.TrimSuffix(line, []byte("\n")), &r) == nil {
			c.request(&r)
		}
	}
	c.lines.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *conn) request(r *wire.Request) {
	c.sent++
	if r.Tag != 0 {
		c.orders[r.Tag] = c.sent
	}
	switch r.Op {
	case wire.OpAcquire:
		id := acquireID{c.client, r.Tag}
		a := c.lines.acquires[id]
		if a == nil {
			a = &asking{key: string(r.Key)}
			c.lines.acquires[id] = a
		}
		a.sent, a.tries = c.lines.now(), a.tries+1
		c.unread = append(c.unread, unread{a, c.sent})
	case wire.OpKeep:
		c.keeps[r.Tag] = c.lines.now()
		c.lines.renewals[r.Token] = append(c.lines.renewals[r.Token], c.keeps[r.Tag])
	}
}

// Read notes the replies after they have come.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.in = append(c.in, b[:n]...)
	c.lines.mu.Lock()
	defer c.lines.mu.Unlock()
	for {
		line, rest, whole := bytes.Cut(c.in, []byte("\n"))
		if !whole {
			return n, err
		}
		var r wire.Reply
		if wire.ParseReply(line, &r) == nil {
			c.reply(&r)
		}
		c.in = rest
	}
}

// reply notes an answer. A connection's requests are carried out one after the other, so
// one that was carried out tells that those before it were, too.
func (c *conn) reply(r *wire.Reply) {
	order := c.orders[r.Tag]
	delete(c.orders, r.Tag)
	switch r.Kind {
	case wire.KindGranted:
		if a := c.lines.acquires[acquireID{c.client, r.Tag}]; a != nil {
			a.token = r.Token
		}
	case wire.KindKept:
		if c.place == place(r.Token) {
			c.lines.kept[r.Token] = c.keeps[r.Tag]
		}
		delete(c.keeps, r.Tag)
	case wire.KindReleased, wire.KindQueried:
	default:
		return
	}
	for len(c.unread) > 0 && c.unread[0].order < order {
		if a := c.unread[0]; a.queued == 0 {
			a.queued = c.lines.now()
		}
		c.unread = c.unread[1:]
	}
}

// endAtGranter returns from when on the node that has granted a lock may take it for free,
// if it was cut off from those that renewed the lock later.
func (l *lines) endAtGranter(t *tenure) instant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(t.deadline, max(t.asked, l.kept[t.token])+t.lease)
}

// checkFIFO wants a key's waiters to be granted it in the order in which they came. It
// looks at those of which it is certain: they asked once, on a connection that lasted,
// and the second did so when the first was in the queue. It returns what is wrong, or
// nothing, and how many pairs of neighbours it was certain of.
func (l *lines) checkFIFO() (wrong string, certain int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	type queue struct {
		key   string
		reign uint64
	}
	queues := make(map[queue][]*asking)
	for _, a := range l.acquires {
		if a.token != 0 && a.tries == 1 {
			q := queue{a.key, reign(a.token)}
			queues[q] = append(queues[q], a)
		}
	}
	for q, waiters := range queues {
		slices.SortFunc(waiters, func(a, b *asking) int { return cmp.Compare(a.token, b.token) })
		var first *asking // of those granted later, the one that was in the queue first
		for i, a := range slices.Backward(waiters) {
			if first != nil && first.queued < a.sent {
				return fmt.Sprintf("%s was granted with token %d to who asked at %s, before token %d to who was in the queue at %s",
					q.key, a.token, a.sent, first.token, first.queued), certain
			}
			if i > 0 && waiters[i-1].queued != 0 && waiters[i-1].queued < a.sent {
				certain++
			}
			if a.queued != 0 && (first == nil || a.queued < first.queued) {
				first = a
			}
		}
	}
	return "", certain
}

// checkRenewals wants no renewal of a lock to go on after it has ended: one may have been
// on its way. It returns what is wrong, or nothing.
func (l *lines) checkRenewals(tenures []*tenure) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range tenures {
		late := 0
		for _, at := range l.renewals[t.token] {
			if at > max(t.believed, t.gone) {
				late++
			}
		}
		if late > 1 {
			return fmt.Sprintf("%s with token %d was renewed %d times after its end at %s", t.key, t.token, late, max(t.believed, t.gone))
		}
	}
	return ""
}
