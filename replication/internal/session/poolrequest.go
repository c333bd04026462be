package session

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// memberList collects the members of a pool until the request that they belong to.
type memberList struct {
	// lines counts the members, including those that were not kept.
	lines   int
	members []wire.Member
	size    int
	charge  quota.Charge
	// repeats is the earlier list with which all lines so far agree, or nil.
	repeats *knownPool
}

// add appends a member, whose key is valid only during the call.
func (l *memberList) add(m wire.Member) {
	l.size += sizeOfMembers(m)
	index := len(l.members)
	if l.repeats.hasAt(index, m) {
		l.members = slices.Clip(l.repeats.members[:index+1]) // A later append must make a copy.
		return
	}

	l.repeats = nil
	l.members = append(l.members, wire.Member{Key: bytes.Clone(m.Key), Limit: m.Limit, Excluded: m.Excluded})
}

// check returns why no server would grant take of the members, or nil.
func (l *memberList) check(take int) error {
	if l.repeats != nil && take == 1 { // Any beginning of a valid list is valid.
		return nil
	}
	return wire.CheckPool(l.members, take)
}

// sizeOfMembers estimates the memory of a list.
func sizeOfMembers(members ...wire.Member) (size int) {
	for _, m := range members {
		size += 32 + len(m.Key)
	}
	return size
}

// addMember processes a line of a list, and reports whether the connection stays open.
func (c *Conn) addMember(r *wire.Request) bool {
	list := &c.list
	if list.lines == wire.MaxMembers {
		c.protocolError(wire.Malformed(fmt.Sprintf("a pool has at most %d members", wire.MaxMembers)))
		return false
	}

	if list.lines == 0 {
		list.repeats = c.lastPool
	}
	list.lines++
	memory := &c.server.Ledger.Memory
	if list.charge > 0 && (!memory.Fits(quota.ForRequests) || !c.mayKeepLongList()) {
		return true
	}

	list.add(wire.Member{Key: r.Key, Limit: r.Limit, Excluded: r.Excluded})
	list.charge.Update(memory, quota.ForRequests, list.size)
	return true
}

// mayKeepLongList reports whether the client has any right. Strangers could otherwise fill the node's memory
// with lists that they never finish.
func (c *Conn) mayKeepLongList() bool {
	_, ok := c.principal.hasAnyRight(c.options())
	return ok
}

func (c *Conn) dropList() {
	c.list.charge.Update(&c.server.Ledger.Memory, quota.ForRequests, 0)
	c.list = memberList{}
}

const errListUnused wire.Malformed = "expected A with a tag, or C, after the members of a pool"

// attachList gives a request the members before it. It takes and returns an error of [wire.ParseRequest].
func (c *Conn) attachList(r *wire.Request, parsed error) error {
	if _, malformed := parsed.(wire.Malformed); malformed || r.Op == wire.OpList {
		return parsed
	}

	defer c.dropList()
	switch {
	case r.Op != wire.OpCancel && (r.Op != wire.OpAcquire || r.Tag == 0):
		return errListUnused
	case len(c.list.members) < c.list.lines && !c.mayKeepLongList():
		c.reportDenial(&c.principal, &wire.Request{Op: r.Op, Key: c.list.members[0].Key}, audit.DeniedRight, "")
		return wire.CodeDenied
	case len(c.list.members) < c.list.lines:
		return wire.CodeNotReady
	}

	if err := c.list.check(max(1, r.Take)); err != nil {
		return wire.Malformed(err.Error())
	}
	r.Members = c.list.members

	switch {
	case parsed != nil:
		return parsed
	case r.Limit != 0: // Each member has its own.
		return wire.CodeBadLimit
	case c.client == nil:
		return wire.CodeNeedHello
	}
	return nil
}

// decidePool is like decide for a request with members. It returns false if the node has stopped deciding.
func (c *Conn) decidePool(now lockcore.Instant, r *wire.Request) bool {
	if rules := c.options().Access; rules != nil {
		c.updateIdentity(rules)
	}

	pools := &c.server.Shards.Pools
	request := c.newPoolRequest(now, r)
	name := request.Acquire.Key
	defer func() { c.batch.recorded = c.batch.recorded || request.Recorded }()

	switch {
	case r.Op == wire.OpCancel:
		for _, owner := range c.formerOwners {
			pools.Cancel(request, &lockcore.Cancel{Owner: owner, Target: r.Target, Key: name})
		}
		pools.Cancel(request, &lockcore.Cancel{Conn: c, Owner: c.Owner(), Tag: r.Tag, Target: r.Target, Key: name})
	case c.refuseMembers(r):
		pools.Leave(request)
		return true
	default:
		c.offeredAt.Store(0)
		c.finishPoolAcquire(&wire.Request{Op: r.Op, Tag: r.Tag, Key: name}, pools.Acquire(request))
	}

	c.reportOverQuota()
	return !request.Interrupted
}

func (c *Conn) newPoolRequest(now lockcore.Instant, r *wire.Request) *shards.PoolRequest {
	pool := c.poolOf(r.Members)
	demand := &lockcore.Demand{Members: pool.demanded, Take: max(1, r.Take), Recheck: r.Recheck}

	owner := c.Owner()
	if r.Note != nil {
		owner = owner.WithNote(*r.Note)
	}

	op := r.Op // A reference to r would move every request to the heap.
	return &shards.PoolRequest{
		Now: now, Demand: demand,
		Acquire: lockcore.Acquire{
			Conn: c, Owner: owner, Tag: r.Tag, Lease: r.Lease, Wait: r.Wait,
			Bounded: r.Bounded, MaxQueue: r.MaxQueue, Key: pool.name,
		},
		Requester: c, Collector: collector{c},
		MayDecide: func() bool { return !c.tooLateFor(op) && !c.server.State.Healing() },
	}
}

// refuseMembers refuses an acquire unless the client may acquire every member, and reports whether it did.
// The refusal names the member.
func (c *Conn) refuseMembers(r *wire.Request) bool {
	o := c.options()
	for _, m := range r.Members {
		one := wire.Request{Op: wire.OpAcquire, Tag: r.Tag, Key: m.Key, Limit: m.Limit}
		verdict := c.principal.judge(o, &one)
		if m.Excluded && verdict == access.NoRight { // It has no limit, so the right to share will do.
			one.Limit = wire.Unlimited
			verdict = c.principal.judge(o, &one)
		}

		switch {
		case len(m.Key) > o.MaxKeyBytes:
			c.refuse(&one, wire.CodeBadKey)
		case verdict == access.NoRight:
			c.deny(&one, audit.DeniedRight)
		case verdict == access.WrongLimit && !m.Excluded:
			c.reportDenial(&c.principal, &one, audit.DeniedLimit, "")
			c.refuse(&one, wire.CodeBadLimit)
		default:
			continue
		}
		return true
	}
	return false
}

func (c *Conn) finishPoolAcquire(r *wire.Request, result shards.PoolResult) {
	switch {
	case result.Grants != nil:
		line := wire.AppendReply(make([]byte, 0, 64), &wire.Reply{Kind: wire.KindMembers, Tag: r.Tag, Text: wire.FormatGrants(result.Grants)})
		c.out.AddLine(line[:len(line)-1])
	case result.Queued:
		c.everQueued = true
		c.mayHaveWaiters.Store(true)
		c.out.NoteDecision()
	default:
		c.reportRefusal(r, result.Refusal)
	}
}

// collector receives the decisions about single members, whose grants share one reply.
type collector struct{ *Conn }

// Deliver implements [shards.Receiver].
func (c collector) Deliver(e *lockcore.Effect, requester shards.Receiver, index uint64) {
	if shards.MayNeedSync(e) {
		c.out.NoteLease(e)
	}
	if e.Kind == lockcore.Refused {
		c.Conn.Deliver(e, requester, index)
	} else if c.server.State.Gate.Active() {
		c.delayBatch(index)
	}
}
