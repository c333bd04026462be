package engine

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/role"
)

// MaxRoleLines bounds the lines of package role about one node per minute. A turbulent minute has a
// few dozen, but a flapping peer could fill the log.
const MaxRoleLines = 200

// LogRoleLine writes a line of package role. self is this node's address, or "" for a single node, which
// logs only warnings. The caller holds Mu.
func (b *Base) LogRoleLine(o *role.Output, self string) {
	subject := zap.String("peer", o.Peer)
	switch self {
	case "":
		subject = zap.Skip()
	case o.Peer:
		subject = zap.String("node", o.Peer)
	}
	generation, detail := zap.Uint64("generation", o.Generation), zap.Skip()
	if o.Detail != "" {
		detail = zap.String("detail", o.Detail)
	}

	line := b.roleLines.Count(time.Duration(b.Env.Now()), o.Peer)
	switch {
	case line > MaxRoleLines:
	case line == MaxRoleLines:
		b.Env.Log().Warn("too many cluster events: not logging them for a minute", zap.String("event", "lines-left-out"), subject, generation)
	case o.Warn:
		b.Env.Log().Warn(o.Text, zap.String("event", o.Event), subject, generation, detail)
	case self != "":
		b.Env.Log().Info(o.Text, zap.String("event", o.Event), subject, generation, detail)
	}
}

// LogServing logs that the node has begun to grant locks.
func (b *Base) LogServing(generation uint64) {
	b.Env.Log().Info("this node is ready to grant locks", zap.String("event", "serving"),
		zap.Uint64("generation", generation), zap.Int("keys", b.Ledger.Keys.Used()))
}
