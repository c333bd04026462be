package replication

import (
	"fmt"
	"sync"
	"time"
)

// resource is protected by a lock and detects two simultaneous holders. A holder is inside from its
// grant until it leaves or its lease, measured from the request, may have expired.
type resource struct {
	key string

	mu       sync.Mutex
	greatest uint64
	inside   uint64
	until    time.Time
	entered  int
	errs     []error
}

// enter admits the holder of token and reports whether its lease is certainly still valid.
func (r *resource) enter(token uint64, until time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if !now.Before(until) {
		return false
	}
	if token < r.greatest {
		r.fail("token-monotonic: %s has token %d after %d", r.key, token, r.greatest)
	}
	if r.inside != 0 && r.inside != token && now.Before(r.until) {
		r.fail("one-holder: %s is held under %d and %d", r.key, r.inside, token)
	}
	r.greatest, r.inside, r.until = max(r.greatest, token), token, until
	r.entered++
	return true
}

// leave must be called before the release.
func (r *resource) leave(token uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inside == token {
		r.inside = 0
	}
}

func (r *resource) fail(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}

// grantLog maps each token to its acquire.
type grantLog struct{ byToken sync.Map }

// note returns an error if token was already granted to another acquire.
func (g *grantLog) note(token uint64, acquire string) error {
	if other, known := g.byToken.LoadOrStore(token, acquire); known && other != acquire {
		return fmt.Errorf("token-monotonic: %d was issued for %s and for %s", token, other, acquire)
	}
	return nil
}
