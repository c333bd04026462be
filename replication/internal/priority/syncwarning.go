package priority

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// syncWarning tracks a time in which synchronous replication has no standby.
type syncWarning struct {
	// since is 0 outside of such a time.
	since  lockcore.Instant
	logged bool
}

// checkSync warns when synchronous replication protects nothing. It ignores gaps shorter than the
// failure timeout, which occur whenever a standby restarts.
func (c *Controller) checkSync() {
	w, o, now := &c.syncWarning, c.Env.Options(), c.Env.Now()
	switch inSync := c.Sender.CountInSync(); {
	case !o.Sync || !c.isActive() || !c.hasPeers() || inSync > 0:
		if w.logged {
			c.Env.Log().Info("synchronous replication restored, or no longer required", zap.String("event", "sync-restored"), zap.Int("in_sync", inSync))
		}
		*w = syncWarning{}
	case w.since == 0:
		w.since = max(now, 1)
	case !w.logged && w.since.Add(o.FailureTimeout) <= now:
		w.logged = true
		c.Env.Log().Warn("no standby is in sync: a crash of this node loses its locks despite synchronous replication", zap.String("event", "sync-lost"))
	}
}
