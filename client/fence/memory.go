package fence

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
)

// Guard admits or rejects writes by their fencing tokens.
type Guard interface {
	// Do runs fn and returns its error unchanged. At most one fn runs per resource at a time.
	// Without running fn, Do returns ErrStale if the resource has seen a greater token, and
	// ErrBadToken if the token is out of range.
	Do(resource string, token uint64, fn func() error) error
}

var _ Guard = (*Memory)(nil)

// DefaultMaxResources is the default of Memory.MaxResources.
const DefaultMaxResources = 1 << 20

// ErrFull means that a [Memory] rejected a new resource because it has reached MaxResources.
var ErrFull = errors.New("fence resource limit reached")

// Memory is an in-memory [Guard] for state that belongs to one process and ends with it. The zero
// value is ready to use, and it is safe for concurrent use.
//
// After a restart, Memory accepts the first token it sees, even a stale one. A resource that
// outlives the process needs a persistent guard. See [SQL] and the file example.
type Memory struct {
	// MaxResources limits the number of resources. 0 means DefaultMaxResources. At the limit, new
	// resources are rejected with ErrFull, because evicting one would silently remove its
	// protection. Set it before first use.
	MaxResources int

	mu      sync.Mutex
	entries map[string]*entry
}

// entry is the state of one resource. It leaves the map only when it has no users and no token, so
// a resource never has two entries.
type entry struct {
	// users counts the goroutines that hold or wait for mu. It is guarded by Memory.mu.
	users int

	// mu is held while the function of a Do runs.
	mu sync.Mutex
	// greatest is the greatest token seen, or 0. It is guarded by mu, or by Memory.mu while users
	// is 0.
	greatest uint64
}

// Check records or rejects a token like [Memory.Do], and waits for a running Do of the resource. It
// does not guard the caller's next write, because a greater token can arrive first. Use Do unless
// the caller serializes its writes itself.
func (m *Memory) Check(resource string, token uint64) error {
	return m.Do(resource, token, func() error { return nil })
}

// Do runs fn unless the resource has seen a greater token. Calls for the same resource run one at a
// time, so fn must not use m for that resource. Other resources are not blocked. The token stays
// recorded even if fn fails or panics.
func (m *Memory) Do(resource string, token uint64, fn func() error) error {
	if err := validateToken(token); err != nil {
		return err
	}
	e, err := m.lockEntry(resource)
	if err != nil {
		return err
	}
	defer m.unlockEntry(resource, e)
	if token < e.greatest {
		return &StaleError{Resource: resource, Token: token, Greatest: e.greatest}
	}
	e.greatest = token
	return fn()
}

// Forget removes the token of a resource, after waiting for a running Do. The next token is then
// accepted even if it is stale. Forget only resources that can never be written again, such as a
// deleted order whose number is not reused.
func (m *Memory) Forget(resource string) {
	m.mu.Lock()
	e := m.entries[resource]
	if e == nil {
		m.mu.Unlock()
		return
	}
	e.users++
	m.mu.Unlock()
	e.mu.Lock()
	e.greatest = 0
	m.unlockEntry(resource, e)
}

// Len returns the number of resources that m remembers.
func (m *Memory) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.entries)
}

// lockEntry returns the locked entry of a resource, creating it if necessary.
func (m *Memory) lockEntry(resource string) (*entry, error) {
	m.mu.Lock()
	e := m.entries[resource]
	if e == nil {
		if limit := cmp.Or(m.MaxResources, DefaultMaxResources); len(m.entries) >= limit {
			m.mu.Unlock()
			return nil, fmt.Errorf("%w: %d", ErrFull, limit)
		}
		if m.entries == nil {
			m.entries = make(map[string]*entry)
		}
		e = new(entry)
		m.entries[resource] = e
	}
	e.users++
	m.mu.Unlock()
	e.mu.Lock()
	return e, nil
}

func (m *Memory) unlockEntry(resource string, e *entry) {
	e.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	e.users--
	if e.users == 0 && e.greatest == 0 {
		delete(m.entries, resource)
	}
}
