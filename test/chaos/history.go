//go:build linux

package chaos

import (
	"math"
	"sync"
	"time"
)

// instant is the time since a round began, by the monotonic clock of this process.
type instant = time.Duration

// never is after every instant.
const never instant = math.MaxInt64

// outcome is how a tenure came to its end.
type outcome string

const (
	// refused: the key was not granted.
	refused outcome = "refused"
	// released: the server confirmed the release.
	released outcome = "released"
	// lost: the lock ended before it was released.
	lost outcome = "lost"
	// left: nobody knows whether the server took a release, or there was none.
	left outcome = "left"
)

// tenure is an acquire and what became of it.
type tenure struct {
	client int
	key    string
	lease  time.Duration
	token  uint64
	outcome
	// The acquire was called at asked, and returned at answered.
	asked, answered instant
	// The program believed that it held the lock from since until believed.
	since, believed instant
	// deadline is when the server may end the lease at the earliest.
	deadline instant
	// The release was called at leaving, and returned at gone.
	leaving, gone instant
	// unanswered: no server could be asked for as long as a release is tried.
	unanswered bool
	// overruns: the program held the lock for longer than its lease, on purpose.
	overruns bool
}

// granted reports whether the key was granted.
func (t *tenure) granted() bool { return t.outcome != refused }

// history is what the clients have done in a round.
type history struct {
	began time.Time

	mu      sync.Mutex
	tenures []*tenure
	// failed are errors that no call should end with.
	failed []error
}

func (h *history) now() instant { return time.Since(h.began) }

func (h *history) add(t *tenure) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tenures = append(h.tenures, t)
}

func (h *history) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed = append(h.failed, err)
}

// grants returns the tenures whose key was granted, by the keys.
func (h *history) grants() map[string][]*tenure {
	byKey := make(map[string][]*tenure)
	for _, t := range h.tenures {
		if t.granted() {
			byKey[t.key] = append(byKey[t.key], t)
		}
	}
	return byKey
}

// place is that of the node which has granted a token, on the list of peers.
func place(token uint64) uint64 { return token >> 26 & 15 }

// reign names the node and the time for which it was active that a token is of.
func reign(token uint64) uint64 { return token >> 26 }
