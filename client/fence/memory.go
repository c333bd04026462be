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

// SharedGuard is a [Guard] that also admits the holders of shared locks.
type SharedGuard interface {
	Guard
	// DoShared is like Do, but returns ErrStale only if Do has seen a greater token. Its fn may run
	// beside the fn of another DoShared, but never beside the fn of a Do.
	DoShared(resource string, token uint64, fn func() error) error
}

var _ SharedGuard = (*Memory)(nil)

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
	// shared is nil unless DoShared was called since the last admitted Do. It is guarded by mu.
	shared *sharedCalls
}

// sharedCalls is the state of a resource between two exclusive holders.
type sharedCalls struct {
	// exclusive is the greatest exclusive token seen, or 0.
	exclusive uint64
	running   sync.WaitGroup
}

// endShared waits for the running shared calls. The caller holds mu, so no new one begins.
func (e *entry) endShared() {
	if e.shared != nil {
		e.shared.running.Wait()
		e.shared = nil
	}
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
	e, err := m.lockEntry(resource, token)
	if err != nil {
		return err
	}
	defer m.unlockEntry(resource, e)
	if token < e.greatest {
		return &StaleError{Resource: resource, Token: token, Greatest: e.greatest}
	}
	e.endShared()
	e.greatest = token
	return fn()
}

// CheckShared is [Memory.Check] for the holder of a shared lock.
func (m *Memory) CheckShared(resource string, token uint64) error {
	return m.DoShared(resource, token, func() error { return nil })
}

// DoShared is [Memory.Do] for the holder of a shared lock. It runs fn unless the resource has seen
// a greater exclusive token. Shared calls run concurrently, so fn must synchronize any writes. A Do
// waits for them, and holds back new ones meanwhile.
func (m *Memory) DoShared(resource string, token uint64, fn func() error) error {
	calls, err := m.beginShared(resource, token)
	if err != nil {
		return err
	}
	defer calls.running.Done()
	return fn()
}

func (m *Memory) beginShared(resource string, token uint64) (*sharedCalls, error) {
	e, err := m.lockEntry(resource, token)
	if err != nil {
		return nil, err
	}
	defer m.unlockEntry(resource, e)
	if e.shared == nil {
		e.shared = &sharedCalls{exclusive: e.greatest}
	}
	if token < e.shared.exclusive {
		return nil, &StaleError{Resource: resource, Token: token, Greatest: e.shared.exclusive}
	}
	e.greatest = max(e.greatest, token)
	e.shared.running.Add(1)
	return e.shared, nil
}

// Forget removes the token of a resource, after waiting for running calls. The next token is then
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
	e.endShared()
	e.greatest = 0
	m.unlockEntry(resource, e)
}

// Len returns the number of resources that m remembers.
func (m *Memory) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.entries)
}

// lockEntry validates a token and returns the locked entry of its resource, creating it if necessary.
func (m *Memory) lockEntry(resource string, token uint64) (*entry, error) {
	if err := validateToken(token); err != nil {
		return nil, err
	}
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
