package replication

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// lag measures for how long a copy has not had everything. Under load some entry is
// always on its way, so it is not asked since when one has been missing, but how old the
// newest moment is of which the copy has everything.
type lag struct {
	// whole is the latest moment known of which the copy has everything.
	whole lockcore.Instant
	// mark was the end of the log at marked: a copy that gets there is whole as of then.
	mark   uint64
	marked lockcore.Instant
}

// measure notes that the copy has got to one entry while the log ends at another.
func (g *lag) measure(now lockcore.Instant, has, last uint64) {
	switch {
	case has >= last:
		*g = lag{whole: now, mark: last, marked: now}
	case has >= g.mark:
		*g = lag{whole: g.marked, mark: last, marked: now}
	}
}

// missing is how many entries of a log a copy lacks: all of them, if it has got nowhere
// in that log yet.
func missing(has, log oplog.Position) uint64 {
	switch {
	case has.LogID != log.LogID:
		return log.Index
	case has.Index >= log.Index:
		return 0
	}
	return log.Index - has.Index
}
