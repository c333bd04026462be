package logship

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// lag measures the age of a copy. Under load some entry is always missing, so it tracks the latest
// instant whose entries the copy has completely.
type lag struct {
	completeAt lockcore.Instant
	// mark was the end of the log at markedAt.
	mark     uint64
	markedAt lockcore.Instant
}

func (g *lag) reset(now lockcore.Instant, last uint64) {
	*g = lag{completeAt: now, mark: last, markedAt: now}
}

// update notes that the copy has reached index while the log ends at last.
func (g *lag) update(now lockcore.Instant, index, last uint64) {
	switch {
	case index >= last:
		g.reset(now, last)
	case index >= g.mark:
		*g = lag{completeAt: g.markedAt, mark: last, markedAt: now}
	}
}

// Missing returns how many entries of a log a copy lacks. A copy of another log lacks them all.
func Missing(have, log oplog.Position) uint64 {
	if have.LogID != log.LogID {
		return log.Index
	}
	return log.Index - min(have.Index, log.Index)
}
