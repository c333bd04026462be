//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

// instant is the time since a round began, by the monotonic clock of this process.
type instant = time.Duration

// never is after every instant.
const never instant = math.MaxInt64

// outcome says how an attempt ended.
type outcome string

const (
	notGranted  outcome = "not granted"
	released    outcome = "released"    // The server confirmed the release.
	lost        outcome = "lost"        // The lock ended before its release.
	unconfirmed outcome = "unconfirmed" // No release was sent, or none was confirmed.
)

// limit is the greatest number of holders that a lock tolerates, itself included.
type limit int

const (
	exclusive limit = 0
	unlimited limit = math.MaxInt32
)

// tolerant reports whether these locks may hold one key together.
func tolerant(holders []*attempt) bool {
	return !slices.ContainsFunc(holders, func(a *attempt) bool { return len(holders) > int(max(1, a.limit)) })
}

// attempt records one acquire and, if it was granted, the life of the lock.
type attempt struct {
	client int
	key    string
	lease  time.Duration
	limit  limit
	token  uint64
	outcome
	// The acquire call ran from acquireStart to acquireEnd.
	acquireStart, acquireEnd instant
	// The caller relied on the lock from heldFrom to heldUntil.
	heldFrom, heldUntil instant
	// deadline is the earliest instant at which the server may expire the lease.
	deadline instant
	// The release call ran from releaseStart to releaseEnd.
	releaseStart, releaseEnd instant
	// unanswered reports whether the release gave up without reaching a server.
	unanswered bool
	// overruns reports whether the caller let the lease expire on purpose.
	overruns bool
	// together reports whether the key was one of several in a call of AcquireAll.
	together bool
	// pooled reports whether the key was granted as a member of a pool.
	pooled bool
}

// history records the calls of one round.
type history struct {
	began time.Time

	mu       sync.Mutex
	attempts []*attempt
	// failed holds the unexpected errors.
	failed []error
}

func (h *history) now() instant { return time.Since(h.began) }

func (h *history) add(a *attempt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.attempts = append(h.attempts, a)
}

func (h *history) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed = append(h.failed, err)
}

// grantsByKey returns the granted attempts by key.
func (h *history) grantsByKey() map[string][]*attempt {
	byKey := make(map[string][]*attempt)
	for _, a := range h.attempts {
		if a.outcome != notGranted {
			byKey[a.key] = append(byKey[a.key], a)
		}
	}
	return byKey
}

// nodeIndex returns the position in the list of peers of the node that issued a token.
func nodeIndex(token uint64) uint64 { return token >> 26 & 15 }

// term returns a token's generation and node index. Together they identify one period in which one
// node was active.
func term(token uint64) uint64 { return token >> 26 }

func (a *attempt) String() string {
	return fmt.Sprintf("%s: client %d asked at %s with limit %d, got token %d at %s, relied on it from %s until %s, %s at %s, lease until %s",
		a.key, a.client, a.acquireStart, a.limit, a.token, a.acquireEnd, a.heldFrom, a.heldUntil, a.outcome, a.releaseEnd, a.deadline)
}

// maxHistoryLines is how much of a key's history an error shows.
const maxHistoryLines = 200

func describe(attempts []*attempt) string {
	slices.SortFunc(attempts, func(a, b *attempt) int { return cmp.Compare(a.acquireEnd, b.acquireEnd) })
	var b strings.Builder
	for _, a := range attempts[max(0, len(attempts)-maxHistoryLines):] {
		fmt.Fprintln(&b, a)
	}
	return b.String()
}
