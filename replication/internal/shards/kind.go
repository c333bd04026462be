package shards

import "github.com/caddylock/caddylock/lockcore"

// The kinds of locks, as the API and the audit trail name them.
const (
	KindExclusive = "exclusive"
	KindShared    = "shared"
	KindSemaphore = "semaphore"
)

// KindOf returns the kind of a lock, and for a semaphore the most holders that it tolerates.
func KindOf(limit lockcore.Limit) (kind string, holders uint32) {
	switch {
	case !limit.Shared():
		return KindExclusive, 0
	case limit == lockcore.Unlimited:
		return KindShared, 0
	}
	return KindSemaphore, uint32(limit)
}
