package oplog

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// A clock entry relates the time of a quorum's tables to real time. It is a renewal of the token 0,
// which holds no key, so a release that does not know it changes nothing. Its key selects the table.

// ClockEffect returns the effect for a clock entry. epoch is the wall time at which the table's time
// would have been zero, in Unix nanoseconds. outage is for [lockcore.Table.AddOutage].
func ClockEffect(key []byte, epoch int64, outage time.Duration) lockcore.Effect {
	return lockcore.Effect{Kind: lockcore.Kept, Key: key, Term: time.Duration(max(1, epoch)), Lease: outage}
}

func (e *Entry) isClock() bool { return e.Kind == Kept && e.Token == 0 }

// LastEpoch returns the epoch of the last clock entry among encoded entries, or 0.
func LastEpoch(entries []byte) (epoch int64) {
	var e Entry
	for n := SkipEntry(entries); n > 2; n = SkipEntry(entries) {
		if EntryKind(entries[2]&^flagFullLease) == Kept {
			if _, err := ReadEntry(entries, &e, nil); err == nil && e.isClock() {
				epoch = int64(e.Lease)
			}
		}
		entries = entries[n:]
	}
	return epoch
}
