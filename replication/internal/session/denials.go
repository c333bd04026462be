package session

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/audit"
)

// foreignRights answers a table's questions about locks of other identities. A fencing token is
// easy to guess, so it proves nothing between identities.
type foreignRights Conn

// MayEnd implements [lockcore.Rights]. A connection may always end the locks that it took under an
// earlier identity.
func (r *foreignRights) MayEnd(holder *lockcore.Owner, key []byte) bool {
	c := (*Conn)(r)
	rules := c.options().Access
	return rules == nil || slices.Contains(c.formerOwners, holder) ||
		c.principal.clientIn(rules).May(rules.RightsToRelease(c.Owner().Identity, holder.Identity), key)
}

// StrangerTo implements [lockcore.Sender].
func (r *foreignRights) StrangerTo(holder *lockcore.Owner) *lockcore.Owner {
	c := (*Conn)(r)
	if slices.Contains(c.formerOwners, holder) {
		return nil
	}
	return c.Owner()
}

// readerRenewsExclusive reports whether a client that may only share a key renews an exclusive lock on
// it. It may have taken one under earlier rules.
func (c *Conn) readerRenewsExclusive(rules *access.Rules, t *lockcore.Table, now lockcore.Instant, r *wire.Request) bool {
	if c.principal.clientIn(rules).May(access.Acquire|access.Release, r.Key) {
		return false
	}
	first := t.Holders(now, r.Key, 1)
	return len(first) > 0 && first[0].Token == r.Token && !first[0].Limit.Shared()
}

// MayReleaseAny implements [shards.Receiver].
func (c *Conn) MayReleaseAny(key []byte) bool {
	rules := c.options().Access
	return rules == nil || c.principal.clientIn(rules).May(access.Release, key)
}

// deny reports and refuses a request that the client may not send.
func (c *Conn) deny(r *wire.Request, reason audit.DenialReason) {
	code := wire.CodeDenied
	if c.principal.isRevoked(c.options().Revoked) {
		code = wire.CodeRevoked
	}
	if r.Op == wire.OpWho {
		// Clients ask after every failed acquire, so neither the log nor the alerts hear of it.
		c.out.Add(&wire.Reply{Kind: wire.KindError, Tag: r.Tag, Op: r.Op, Code: code, Key: r.Key})
		return
	}
	c.reportDenial(&c.principal, r, reason, "")
	c.refuse(r, code)
}

// reportDenial logs a denial without answering it. limit names the exceeded quota, if any.
func (c *Conn) reportDenial(p *principal, r *wire.Request, reason audit.DenialReason, limit string) {
	d, rules := c.denial(r, reason, limit), c.options().Access
	if reason == audit.DeniedLimit && rules != nil {
		d.Rule = p.clientIn(rules).LimitRule(r.Key)
	}
	c.server.Denials.Report(p.explain(d, rules, c.server.Env.Wall()))
}

func (c *Conn) denial(r *wire.Request, reason audit.DenialReason, limit string) audit.Denial {
	owner := c.Owner()
	d := audit.Denial{Reason: reason, Limit: limit, Op: r.Op, Key: string(r.Key), Identity: owner.Identity, Client: owner.Client, Addr: c.addr}
	if r.Op == wire.OpHello {
		d.Client = string(r.Client)
	}
	return d
}

// oldTokenGrace is how long clients may resend releases after the active node has changed. They
// resend every release of the last five seconds, which can be thousands for one key.
const oldTokenGrace = 10 * time.Second

// ExpectOldTokens stops counting tokens of earlier generations as guesses for a while.
func (s *Server) ExpectOldTokens() { s.oldTokensUntil.Store(int64(s.Env.Now().Add(oldTokenGrace))) }

const errGuessing wire.Malformed = "too many R and K with tokens that never held the key"

// mayBeOldShare reports whether a wrong token can belong to a shared lock of another generation. A
// client can lose any number of those for one key, and the table may never have seen them. The
// caller holds the shard's mutex.
func (s *Server) mayBeOldShare(t *lockcore.Table, now lockcore.Instant, r *wire.Request) bool {
	tokens, generation := &s.Shards.Tokens, lockcore.TokenGeneration(r.Token)
	if generation == 0 || generation > tokens.GreatestGeneration() || tokens.IsOwn(r.Token) {
		return false
	}
	holders := t.Holders(now, r.Key, 1)
	if len(holders) == 0 || holders[0].Limit.Shared() {
		return true
	}
	// A token of the exclusive holder's generation could hit it, so it has to count.
	return r.Token>>lockcore.CounterBits != holders[0].Token>>lockcore.CounterBits
}

// noteWrongToken disconnects a client that guesses fencing tokens.
func (c *Conn) noteWrongToken(now lockcore.Instant, r *wire.Request) {
	s, tokens := c.server, &c.server.Shards.Tokens
	resent := int64(now) < s.oldTokensUntil.Load() && lockcore.TokenGeneration(r.Token) < tokens.Generation()
	if resent || !c.guesses.add(now, r.Key, r.Token, tokens.Last()) {
		return
	}
	s.counters.guesses.Add(1)
	d := c.denial(r, audit.DeniedGuess, "")
	d.Last = s.Env.Wall()
	s.Denials.Remember(d)
	if !c.guesses.tooMany() {
		return
	}
	s.counters.guessers.Add(1)
	s.counters.lastGuesser.Store(&Guesser{*c.Owner(), d.Last})
	s.Env.ClientLog().Warn("disconnected a client that guesses fencing tokens", zap.String("event", "token-guessing"),
		zap.String("op", string(rune(d.Op))), zap.String("key", d.Key),
		zap.String("identity", d.Identity), zap.String("client", d.Client), zap.String("client_addr", d.Addr), logline.ClientName(d.Client))
	c.fatalReply(errGuessing)
	c.drain()
}
