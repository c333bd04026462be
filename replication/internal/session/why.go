package session

import (
	"strings"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// maxWhyBytes keeps a description within a line, even if it quotes two long keys.
const maxWhyBytes = wire.MaxLine - 100

// answerWho names the holder or the waiter that the table has identified.
func (c *Conn) answerWho(e *lockcore.Effect) {
	reply := wire.Reply{Kind: wire.KindWho, Tag: e.Tag, Token: e.Token, Key: e.Key, Holders: int(e.Holders), Age: e.Age}
	var details wire.Details
	if e.Owner != nil {
		reply.Name = []byte(wire.ClientName(e.Owner.Client)) // The whole ID could cancel acquires.
		if c.wantsDetails {
			details.Note, details.Left = e.Owner.Note, e.Lease
		}
	}
	if s := c.batch.standing; s != nil {
		details.Ranked, details.Rank = true, uint64(s.rank) //nolint:gosec // a rank is not negative
		countsWaiters := e.Token == 0
		if s.among > 0 && !countsWaiters {
			reply.Holders = s.among
		}
	}
	reply.Details = &details
	c.out.Add(&reply)
}

// answerWhy describes the client's own waiter for a key, and unlocks the shard. That needs no right, but the
// name and the note of the blocker need the right to query its key.
func (c *Conn) answerWhy(s *shards.Shard, at lockcore.Instant, r *wire.Request) {
	reply := wire.Reply{Kind: wire.KindWhy, Tag: r.Tag, Text: []byte("-")}
	reply.Removed = s.Table.HasRemoved(at, r.Key, c.Owner())
	s.Unlock()

	if _, known := c.principal.hasAnyRight(c.options()); known { // A stranger must not make the node search queues.
		if w, waiters := c.server.Shards.WaiterOf(string(r.Key), c.Owner()); w != nil {
			reply.Place = uint32(w.Place) //nolint:gosec // the number of waiters fits
			reply.Waiters = waiters
			c.describe(&reply, w.Wait)
		} else if c.mayOnlyShare(r.Key) {
			reply.Text = []byte(wire.TextSharedOnly)
		}
	} else if _, known := c.principal.identity(c.options().Access); !known {
		reply.Text = []byte(wire.TextUnknownToken)
	}
	c.out.Add(&reply)
}

// describe sets the text and the details of a reply.
func (c *Conn) describe(reply *wire.Reply, w shards.Wait) {
	w = w.Within(c.mayQuery)
	room := maxWhyBytes
	if w.Blocker != nil {
		named := *w.Blocker
		if c.wantsDetails {
			reply.Details = &wire.Details{Note: named.Who.Note, Left: named.Left}
			room -= len("%00") * len(named.Who.Note)
		}
		named.Who = lockcore.Owner{Client: named.Who.Client} // Only operators see identities and addresses.
		w.Blocker = &named
	}

	text := w.Describe(reply.Waiters)
	if c.wantsDetails {
		text = shards.DescribeOngoing(w, reply.Waiters)
	}
	reply.Text = []byte(strings.ToValidUTF8(text[:min(len(text), room)], ""))
}

// mayQuery reports whether the client may query a key.
func (c *Conn) mayQuery(key []byte) bool {
	return c.hasRight(wire.Request{Op: wire.OpQuery, Key: key})
}

// mayOnlyShare reports whether the client has the right to a shared lock on a key, and not to an exclusive one.
func (c *Conn) mayOnlyShare(key []byte) bool {
	exclusive := wire.Request{Op: wire.OpAcquire, Key: key}
	shared := wire.Request{Op: wire.OpAcquire, Key: key, Limit: wire.Unlimited}
	return !c.hasRight(exclusive) && c.hasRight(shared)
}

// hasRight reports whether the client has the right that a request needs. The name of a pool stands for the
// members that it reveals.
func (c *Conn) hasRight(r wire.Request) bool {
	members := wire.MembersNamedBy(r.Key)
	if members == nil {
		members = []wire.Member{{Key: r.Key}}
	}
	for _, m := range members {
		r.Key = m.Key
		if c.principal.judge(c.options(), &r) == access.NoRight {
			return false
		}
	}
	return true
}
