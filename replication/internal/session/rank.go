package session

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The replicas of a spread hold one key together, and divide their work by their ranks among its holders. A
// process that has died stays a holder until its lease ends. If it counted, every living replica's share would
// shrink, and a replica that keeps crashing would soon be most of the group. So a rank is among the members
// that can work. It only steers the shares: no grant depends on it.

const (
	// maxMembers bounds the work of one query. On a key with more holders, all of them count.
	maxMembers = 1024
	// returnTime is how long clients need to reconnect after an outage, which is their interval of retries.
	returnTime = 3 * time.Second
)

// member is a holder of the key on which a client asks for a rank.
type member struct {
	token uint64
	// name is the name and the host in its client's ID, which a restart in place has too.
	name string
	// age is the time since the grant.
	age time.Duration
	// away reports whether the holder's client has no connection, and absence says for how long.
	away    bool
	absence time.Duration
}

// standing is the answer to a query for a rank.
type standing struct {
	// rank is 0 for a token that does not count. A replica then keeps its share.
	rank int
	// among is the number of members that count. It is 0 where the reply has the number of all holders.
	among int
}

// standingOf answers a query for a rank. The caller has locked the table, whose time is at.
func (c *Conn) standingOf(t *lockcore.Table, at lockcore.Instant, r *wire.Request) standing {
	rank := t.Rank(r.Key, r.Token)
	if rank == 0 {
		return standing{}
	}

	now := c.server.Env.Now()
	members := c.server.clients.membersIfAnyAway(t, at, r.Key, c.Owner().Identity, now)
	if members == nil {
		return standing{rank: rank}
	}
	return standingAmong(members, r.Token, now.Since(c.age.openedAt))
}

// membersIfAnyAway describes the holders of a key, from the smallest token up. It returns nil, and copies
// nothing, if none of them is away or if there are more than maxMembers.
func (cs *clientTable) membersIfAnyAway(t *lockcore.Table, at lockcore.Instant, key []byte, askerIdentity string, now lockcore.Instant) []member {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	anyAway := false
	t.VisitHolders(at, key, maxMembers, func(_ uint64, owner *lockcore.Owner, _ time.Duration) bool {
		_, anyAway = cs.absence(owner, askerIdentity, now)
		return !anyAway
	})
	if !anyAway {
		return nil
	}

	_, holders, _ := t.Glance(at, key)
	members := make([]member, 0, holders)
	t.VisitHolders(at, key, maxMembers, func(token uint64, owner *lockcore.Owner, age time.Duration) bool {
		absence, away := cs.absence(owner, askerIdentity, now)
		members = append(members, member{token: token, name: wire.ClientName(owner.Client), age: age, away: away, absence: absence})
		return true
	})
	return members
}

// standingAmong ranks a token among the members that count, while at least one member is away. The members
// are in the order of their grants, and connAge is the age of the asker's connection.
func standingAmong(members []member, token uint64, connAge time.Duration) standing {
	// The first replica to return from an outage finds all others away, and would try to take all their keys.
	if connAge < returnTime {
		return standing{}
	}

	var away int
	var longestAbsence time.Duration
	awayNames := map[string]bool{}
	for _, m := range members {
		if m.away {
			away++
			longestAbsence = max(longestAbsence, m.absence)
			awayNames[m.name] = true
		}
	}

	// A member that joined after another one had gone may be its restart, which would take a share to its
	// death again. The likeliest has the same name and host, and otherwise it is the youngest.
	var namesakes, strangers []int
	for i, m := range slices.Backward(members) {
		isNewcomer := !m.away && m.age < longestAbsence
		switch {
		case isNewcomer && awayNames[m.name]:
			namesakes = append(namesakes, i)
		case isNewcomer:
			strangers = append(strangers, i)
		}
	}

	// Each crash explains only one newcomer. The others come from a deploy, and must count, or the last old
	// replica would get nearly all keys. If only newcomers are left, they all count.
	newcomers := slices.Concat(namesakes, strangers)
	restarts := newcomers[:min(away, len(newcomers))]
	if len(newcomers) == len(members)-away {
		restarts = nil
	}

	var s standing
	for i, m := range members {
		if m.away || slices.Contains(restarts, i) {
			continue
		}
		s.among++
		if m.token == token {
			s.rank = s.among
		}
	}
	if s.rank == 0 {
		return standing{}
	}
	return s
}
