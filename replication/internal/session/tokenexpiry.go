package session

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

const (
	// ExpiryNotice is how long before an access token expires the warnings begin. They continue
	// until the token is removed from the rules.
	ExpiryNotice     = 14 * 24 * time.Hour
	reminderInterval = 24 * time.Hour
)

// expiryWatch retires expired access tokens and warns about them. The zero value is ready.
type expiryWatch struct {
	warnedRules *access.Rules
	warnedAt    lockcore.Instant
}

// housekeep removes the expired tokens from the current rules. Open connections see that like a
// reload.
func (t *expiryWatch) housekeep(e *env.Env) {
	now, wall := e.Now(), e.Wall()
	e.UpdateOptions(func(o *config.Options) { o.Access = o.Access.At(wall) })
	rules := e.Options().Access
	if rules == t.warnedRules && now.Since(t.warnedAt) < reminderInterval {
		return
	}
	t.warnedRules, t.warnedAt = rules, now
	for _, token := range rules.TokenExpiries(time.Time{}, wall.Add(ExpiryNotice)) {
		log := e.Log().With(zap.String("identity", token.Identity), zap.String("until", token.End.Format(time.RFC3339)))
		if wall.Before(token.End) {
			log.Warn("an access token expires soon: give its client a new one", zap.String("event", "access-token-ends"))
		} else {
			log.Warn("an access token has expired: requests that use it are denied", zap.String("event", "access-token-ended"))
		}
	}
}
