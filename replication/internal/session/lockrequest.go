package session

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// lockRequest processes a new request about a key.
func (c *Conn) lockRequest(now lockcore.Instant, r *wire.Request) {
	if code := c.checkLimits(r); code != "" {
		if code == wire.CodeBadLease && r.Lease <= c.options().MaxLease {
			c.reportDenial(&c.principal, r, audit.DeniedQuota, "max_lease")
		}
		c.refuse(r, code)
		return
	}
	if len(c.buffer.requests) > 0 || !c.tryAnswer(now, r) {
		c.bufferOrRefuse(now, r)
	}
}

// checkLimits returns the error code for a request that the configuration does not allow, or "".
func (c *Conn) checkLimits(r *wire.Request) wire.Code {
	o := c.options()
	switch {
	case r.Op == wire.OpAcquire && len(r.Key) > o.MaxKeyBytes: // A lock from before a reload can still be released.
		return wire.CodeBadKey
	case r.Lease > o.MaxLease, o.Access != nil && c.exceedsLeaseQuota(r):
		return wire.CodeBadLease
	case r.Op == wire.OpCancel && c.client == nil:
		return wire.CodeNeedHello
	}
	return ""
}

func (c *Conn) exceedsLeaseQuota(r *wire.Request) bool {
	account, ok := c.Owner().Account.(*quota.Account)
	return ok && r.Lease > account.MaxLease()
}

// maxLease returns the longest lease that checkLimits accepts.
func (c *Conn) maxLease() time.Duration {
	o := c.options()
	if account, ok := c.Owner().Account.(*quota.Account); ok && o.Access != nil {
		return min(o.MaxLease, account.MaxLease())
	}
	return o.MaxLease
}

// tryAnswer decides, redirects or refuses a request. It returns false if the request has to wait.
func (c *Conn) tryAnswer(now lockcore.Instant, r *wire.Request) bool {
	s := c.server.Shards.Of(r.Key)
	at, mayDecide := s.Lock(now)
	tooLate := c.tooLateFor(r.Op)
	if mayDecide && !tooLate && !c.server.State.Healing() {
		if r.Members != nil {
			s.Unlock()
			return c.decidePool(now, r)
		}
		if r.Op == wire.OpQuery {
			if r.Monitor != 0 {
				return c.declare(s, now, r)
			}
			if r.Why {
				c.answerWhy(s, at, r)
				return true
			}
		}
		c.decide(s, at, r)
		return true
	}
	s.Unlock()
	switch status := c.server.State.Status(); {
	case tooLate, status.Mode == service.Refusing:
		c.refuse(r, wire.CodeNotReady)
	case status.Mode == service.Redirecting:
		c.redirect(r, status.Active)
	default:
		return false
	}
	return true
}

// tooLateFor reports whether the connection is too far in closing for a request to take effect.
func (c *Conn) tooLateFor(op wire.Op) bool {
	return c.reached(closing) && (op == wire.OpAcquire || c.reached(closed))
}

// decide authorizes and applies a request, and unlocks the shard. Only the active node authorizes,
// because its rules may be newer than a standby's.
func (c *Conn) decide(s *shards.Shard, at lockcore.Instant, r *wire.Request) {
	o := c.options()
	var rights lockcore.Rights
	if o.Access != nil {
		c.updateIdentity(o.Access)
		rights = (*foreignRights)(c)
	}
	verdict := access.Allowed
	if o.Access != nil || c.principal.isRevoked(o.Revoked) {
		verdict = c.principal.judge(o, r)
		if verdict == access.NoRight || r.Op == wire.OpKeep && o.Access != nil && c.readerRenewsExclusive(o.Access, s.Table, at, r) {
			s.Unlock()
			c.deny(r, audit.DeniedRight)
			return
		}
	}
	if r.Op == wire.OpCancel {
		for _, owner := range c.formerOwners {
			effects := s.Table.Cancel(at, &lockcore.Cancel{Owner: owner, Target: r.Target, Key: r.Key})
			c.batch.recorded = s.Publish(effects, shards.Cause{Requester: c}) || c.batch.recorded
		}
	}
	c.commit(s, at, r, c.apply(s.Table, at, r, rights, verdict))
	if len(c.batch.overQuota) > 0 {
		c.reportOverQuota()
	}
}

func (c *Conn) reportOverQuota() {
	for ; len(c.batch.overQuota) > 0; c.batch.overQuota = c.batch.overQuota[1:] {
		c.reportDenial(&c.principal, &wire.Request{Op: wire.OpAcquire, Key: c.batch.overQuota[0]}, audit.DeniedQuota, "max_keys")
	}
}

// commit records and answers the effects of r, and unlocks the shard.
func (c *Conn) commit(s *shards.Shard, at lockcore.Instant, r *wire.Request, effects []lockcore.Effect) {
	last := &effects[len(effects)-1]
	// A refusal of an acquire after another request is for a waiter whose turn has come.
	if last.Kind == lockcore.Refused && (r.Op == wire.OpAcquire || last.Op != lockcore.OpAcquire) {
		c.commitRefusal(s, at, r, effects)
		return
	}
	if r.Outcome != 0 || r.Manual {
		c.noteEnding(s, r, effects)
	}

	queued := last.Kind == lockcore.Queued // The effects are valid only until the shard is unlocked.
	c.batch.recorded = s.Commit(effects, shards.Cause{Requester: c}) || c.batch.recorded
	if queued {
		c.out.NoteDecision() // A client can ping to learn that it has its place.
	}
}

// noteEnding passes on what r says about the end of a hold. The caller holds the shard's mutex.
func (c *Conn) noteEnding(s *shards.Shard, r *wire.Request, effects []lockcore.Effect) {
	if r.Outcome.Result() != "" {
		s.NoteOutcome(r.Key, r.Token, r.Outcome)
	}
	c.server.NoteOutcome(s.Index(), new(*r), effects) // Passing r would move every request to the heap.
}

// commitRefusal commits effects that end with the refusal of r, and reports a denial or a wrong token.
func (c *Conn) commitRefusal(s *shards.Shard, at lockcore.Instant, r *wire.Request, effects []lockcore.Effect) {
	refusal := effects[len(effects)-1].Refusal
	wrongToken := (refusal == lockcore.Taken || refusal == lockcore.NotHeld) && !s.Table.HasHeld(r.Key, r.Token)
	wrongToken = wrongToken && !c.server.mayBeOldShare(s.Table, at, r)
	c.batch.recorded = s.Commit(effects, shards.Cause{Requester: c}) || c.batch.recorded
	if wrongToken {
		c.noteWrongToken(c.server.Env.Now(), r)
	}
	c.reportRefusal(r, refusal)
}

// reportRefusal reports a table's refusal as a denial, if a rule or a quota has caused it.
func (c *Conn) reportRefusal(r *wire.Request, refusal lockcore.Refusal) {
	switch refusal {
	case lockcore.Denied:
		c.reportDenial(&c.principal, r, audit.DeniedLock, "")
	case lockcore.OwnWaiters:
		c.reportDenial(&c.principal, r, audit.DeniedQuota, "max_waiters")
	case lockcore.OwnPlaces:
		c.reportDenial(&c.principal, r, audit.DeniedQuota, "max_waiters_per_key")
	case lockcore.WrongLimit:
		c.reportDenial(&c.principal, r, audit.DeniedLimit, "")
	}
}

// raise raises the limit of a holder, unless an acquire with that limit would be refused.
func (c *Conn) raise(t *lockcore.Table, now lockcore.Instant, k *lockcore.Keep, limit lockcore.Limit, verdict access.Verdict) []lockcore.Effect {
	if verdict == access.WrongLimit {
		return []lockcore.Effect{{Kind: lockcore.Refused, Refusal: lockcore.WrongLimit, Op: lockcore.OpKeep, Conn: c, Tag: k.Tag, Key: k.Key, Token: k.Token}}
	}
	return t.Raise(now, k, limit)
}

// apply passes a request to the table.
func (c *Conn) apply(t *lockcore.Table, now lockcore.Instant, r *wire.Request, rights lockcore.Rights, verdict access.Verdict) []lockcore.Effect {
	owner := c.Owner()
	switch r.Op {
	case wire.OpAcquire:
		if r.Offer {
			c.offeredAt.Store(0)
		}
		if r.Note != nil {
			owner = owner.WithNote(*r.Note)
		}
		effects := t.Acquire(now, &lockcore.Acquire{
			Conn: c, Owner: owner, Tag: r.Tag, Lease: r.Lease, Wait: r.Wait, Key: r.Key, Limit: lockcore.Limit(r.Limit),
			WrongLimit: verdict == access.WrongLimit,
			Offer:      r.Offer, Bounded: r.Bounded, MaxQueue: r.MaxQueue,
		})
		if effects[len(effects)-1].Kind == lockcore.Queued {
			c.everQueued = true
			c.mayHaveWaiters.Store(true)
		}
		return effects
	case wire.OpRelease:
		return t.Release(now, &lockcore.Release{
			Conn: c, Tag: r.Tag, Token: r.Token, Identity: owner.Identity, Rights: rights, Key: r.Key, Final: r.Final, Client: owner,
		})
	case wire.OpKeep:
		keep := lockcore.Keep{
			Conn: c, Tag: r.Tag, Token: r.Token, Lease: r.Lease, Identity: owner.Identity, Rights: rights, Key: r.Key, Final: r.Final,
		}
		if r.Limit != 0 {
			return c.raise(t, now, &keep, lockcore.Limit(r.Limit), verdict)
		}
		if r.Extend {
			return t.Extend(now, &keep)
		}
		return t.Keep(now, &keep)
	case wire.OpCancel:
		return t.Cancel(now, &lockcore.Cancel{Conn: c, Owner: owner, Tag: r.Tag, Target: r.Target, Key: r.Key})
	case wire.OpQuery, wire.OpWho:
		effects := t.Query(now, &lockcore.Query{Conn: c, Tag: r.Tag, Who: r.Op == wire.OpWho, Limit: lockcore.Limit(r.Limit), Key: r.Key})
		c.batch.standing = nil
		if r.Ranked {
			c.batch.standing = new(c.standingOf(t, now, r)) // After the query, which has ended the leases that are due.
		}
		return effects
	default:
		panic("session: no command for op " + string(rune(r.Op)))
	}
}
