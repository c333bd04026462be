package replication

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

// TokenNotice is for how long before the end of an access token operators are told of it. After
// it they are until the rules do not have the token any more.
const TokenNotice = 14 * 24 * time.Hour

// tokenReminder is how often they are.
const tokenReminder = 24 * time.Hour

// tokenEnds belongs to the sweep.
type tokenEnds struct {
	// rules are those whose tokens were looked at last, and told is when.
	rules *access.Rules
	told  lockcore.Instant
}

// endTokens makes rules count that do not know the access tokens that have ended. Open
// connections are then judged anew, as after a reload.
func (n *Node) endTokens(now lockcore.Instant, wall time.Time) {
	o := n.options.Load()
	if rules := o.Access.At(wall); rules != o.Access {
		changed := *o
		changed.Access = rules
		if !n.options.CompareAndSwap(o, &changed) {
			return // a reload was faster, and has looked at the clock, too
		}
		o = &changed
	}
	t := &n.tokenEnds
	if o.Access == t.rules && now.Since(t.told) < tokenReminder {
		return
	}
	t.rules, t.told = o.Access, now
	for _, end := range o.Access.TokenEnds(time.Time{}, wall.Add(TokenNotice)) {
		n.tellOfEnd(end, wall)
	}
}

func (n *Node) tellOfEnd(end access.TokenEnd, wall time.Time) {
	log := n.logger.Load().With(zap.String("identity", end.Identity), zap.String("until", end.End.Format(time.RFC3339)))
	if wall.Before(end.End) {
		log.Warn("an access token ends soon: give its client another one", zap.String("event", "access-token-ends"))
		return
	}
	log.Warn("an access token has ended: its client is denied what it asks for with it", zap.String("event", "access-token-ended"))
}

// endedToken reports whether the client's access token has ended, and which identity it was for.
func (n *Node) endedToken(p *permission) (identity string, is bool) {
	end, is := n.options.Load().Access.Ended(p.credentials.Token, n.wall())
	return end.Identity, is
}
