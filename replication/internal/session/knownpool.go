package session

import (
	"bytes"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// maxKnownPool bounds the list that a connection remembers, because no quota counts it.
const maxKnownPool = quota.SmallBuffer / 4

// knownPool is a valid list of members, and what follows from it. A client sends its whole list with every
// acquire and after every offer. So a connection remembers its latest list, and need not copy, sort and name
// it again. Requests and waiters share the slices, which therefore never change.
type knownPool struct {
	members []wire.Member
	name    []byte
	// demanded has the members in the form of a [lockcore.Demand].
	demanded []lockcore.Member
}

// poolOf describes a valid list.
func (c *Conn) poolOf(members []wire.Member) *knownPool {
	if c.lastPool.is(members) {
		return c.lastPool
	}

	p := &knownPool{members: members, name: []byte(wire.PoolName(members)), demanded: make([]lockcore.Member, len(members))}
	for i, m := range members {
		p.demanded[i] = lockcore.Member{Key: m.Key, Limit: lockcore.Limit(m.Limit), Excluded: m.Excluded}
	}
	if sizeOfMembers(members...) <= maxKnownPool {
		c.lastPool = p
	}
	return p
}

// is reports whether p has exactly this list. p may be nil.
func (p *knownPool) is(members []wire.Member) bool {
	return p != nil && slices.EqualFunc(p.members, members, sameMember)
}

// hasAt reports whether p has a member at this place of its list. p may be nil.
func (p *knownPool) hasAt(index int, m wire.Member) bool {
	return p != nil && index < len(p.members) && sameMember(p.members[index], m)
}

func sameMember(a, b wire.Member) bool {
	return a.Limit == b.Limit && a.Excluded == b.Excluded && bytes.Equal(a.Key, b.Key)
}
