package lockcore

import "time"

// fullLease is the full length of a lease, and whether the lease is final. A final lease is one that
// its holder will not renew. Both share one word, because a lock has no room for a flag.
//
// A final lease is encoded as one nanosecond above a whole number of milliseconds, which no client can
// ask for. [Held.Lease] and [Effect.Term] keep that nanosecond, because programs pass them to [IsFinal]
// and [Table.FollowKeep].
type fullLease time.Duration

func newFullLease(length time.Duration, final bool) fullLease {
	if final {
		length = max(time.Millisecond, length.Truncate(time.Millisecond)) + 1
	}
	return fullLease(length)
}

func (f fullLease) length() time.Duration { return time.Duration(f) }

func (f fullLease) final() bool {
	return f.length() > time.Millisecond && f.length()%time.Millisecond == 1
}

// IsFinal reports whether the full length of a lease comes from a renewal with [Keep.Final]. Prefer
// [Held.Final] and [Effect.Final].
func IsFinal(lease time.Duration) bool { return fullLease(lease).final() }
