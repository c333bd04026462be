package shards

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// MaxUnsyncedLease is the longest lease that is not long. It bounds the wait after a power loss.
const MaxUnsyncedLease = time.Minute

// ConcernsLongLease reports whether an effect begins, renews, shortens or releases a long lease. A lost release
// would keep the key from its next holders for that long.
func ConcernsLongLease(e *lockcore.Effect) bool {
	changesLease := e.Kind == lockcore.Released || e.Kind == lockcore.Kept
	return e.Term > MaxUnsyncedLease || (changesLease && e.Wait > MaxUnsyncedLease)
}

// MayNeedSync reports whether the reply to an effect can depend on a decision about a long lease. A cancel does not
// show whether it, or its first copy, has released one.
func MayNeedSync(e *lockcore.Effect) bool {
	return ConcernsLongLease(e) || e.Kind == lockcore.Cancelled
}
