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

// answerWhy describes the client's own waiter for a key, and unlocks the shard. That needs no right, but the
// name of the blocker needs the right to query its key.
func (c *Conn) answerWhy(s *shards.Shard, at lockcore.Instant, r *wire.Request) {
	reply := wire.Reply{Kind: wire.KindWhy, Tag: r.Tag, Text: []byte("-")}
	reply.Removed = s.Table.HasRemoved(at, r.Key, c.Owner())
	s.Unlock()

	if _, known := c.principal.hasAnyRight(c.options()); known { // A stranger must not make the node search queues.
		if w, waiters := c.server.Shards.WaiterOf(string(r.Key), c.Owner()); w != nil {
			reply.Place = uint32(w.Place) //nolint:gosec // the number of waiters fits
			reply.Waiters = waiters
			reply.Text = []byte(c.describe(w.Wait, waiters))
		}
	}
	c.out.Add(&reply)
}

func (c *Conn) describe(w shards.Wait, waiters int) string {
	w = w.Within(c.mayQuery)
	if w.Blocker != nil {
		named := *w.Blocker
		named.Who = lockcore.Owner{Client: named.Who.Client} // Only operators see identities and addresses.
		w.Blocker = &named
	}

	text := w.Describe(waiters)
	return strings.ToValidUTF8(text[:min(len(text), maxWhyBytes)], "")
}

// mayQuery reports whether the client may query a key. The name of a pool stands for the members that it reveals.
func (c *Conn) mayQuery(key []byte) bool {
	members := wire.MembersNamedBy(key)
	if members == nil {
		members = []wire.Member{{Key: key}}
	}
	for _, m := range members {
		if c.principal.judge(c.options(), &wire.Request{Op: wire.OpQuery, Key: m.Key}) != access.Allowed {
			return false
		}
	}
	return true
}
