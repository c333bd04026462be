package fence

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
)

func TestMemoryRejectsStaleAndInvalidTokens(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	for i, step := range []struct {
		resource string
		token    uint64
		want     error
	}{
		{"a", 5, nil},
		{"a", 5, nil},
		{"a", 4, ErrStale},
		{"b", 1, nil},
		{"a", 7, nil},
		{"a", 6, ErrStale},
		{"a", 7, nil},
		{"a", 0, ErrBadToken},
		{"a", MaxToken + 1, ErrBadToken},
		{"a", MaxToken, nil},
		{"b", 1, nil},
		{"", 3, nil},
		{"", 2, ErrStale},
	} {
		ran := false
		err := m.Do(step.resource, step.token, func() error { ran = true; return nil })
		if !errors.Is(err, step.want) || ran != (step.want == nil) {
			t.Errorf("step %d: Do(%q, %d) = %v, ran %t; want %v", i, step.resource, step.token, err, ran, step.want)
		}
	}
}

func TestMemoryReportsGreatestToken(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	if err := m.Check("a", 9); err != nil {
		t.Fatal(err)
	}
	var stale *StaleError
	if err := m.Check("a", 8); !errors.As(err, &stale) || *stale != (StaleError{"a", 8, 9}) {
		t.Errorf("got %#v, want a StaleError for token 8 after 9", err)
	}
}

func TestMemoryKeepsTokenOfFailedWrite(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	failure := errors.New("disk full")
	if err := m.Do("a", 2, func() error { return failure }); err != failure {
		t.Errorf("got %v, want the function's error unchanged", err)
	}
	func() {
		defer func() { _ = recover() }()
		_ = m.Do("a", 3, func() error { panic("bug") })
	}()
	if err := m.Check("a", 2); !errors.Is(err, ErrStale) {
		t.Errorf("after a panic: got %v, want ErrStale", err)
	}
	if err := m.Check("a", 3); err != nil {
		t.Errorf("after a panic: %v", err)
	}
}

// Only the Memory synchronizes the writes, so the race detector checks it too.
func TestMemoryWritesNeverGoBackwards(t *testing.T) {
	t.Parallel()
	const writers, writes, resources, tokens = 16, 300, 4, 5000
	m := newMemory(t)
	written := make([][]uint64, resources)
	var greatest [resources]atomic.Uint64
	var running sync.WaitGroup
	for seed := range uint64(writers) {
		running.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range writes {
				r, token := random.IntN(resources), random.Uint64N(tokens)+1
				err := m.Do(fmt.Sprint(r), token, func() error {
					written[r] = append(written[r], token)
					return nil
				})
				switch {
				case err == nil:
					storeMax(&greatest[r], token)
				case !errors.Is(err, ErrStale):
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	for r := range resources {
		assertNeverBackwards(t, written[r], greatest[r].Load())
	}
}

func storeMax(a *atomic.Uint64, n uint64) {
	for old := a.Load(); n > old && !a.CompareAndSwap(old, n); old = a.Load() {
		continue
	}
}

func assertNeverBackwards(t *testing.T, written []uint64, last uint64) {
	t.Helper()
	for i := 1; i < len(written); i++ {
		if written[i] < written[i-1] {
			t.Errorf("token %d wrote after %d", written[i], written[i-1])
		}
	}
	if len(written) == 0 || written[len(written)-1] != last {
		t.Errorf("got %d writes, want the last one to have token %d", len(written), last)
	}
}

func TestMemoryExcludesPerResourceOnly(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	end := make(chan struct{})
	var ran atomic.Bool
	var running sync.WaitGroup
	entered := make(chan struct{})
	running.Go(func() { _ = m.Do("a", 1, func() error { close(entered); <-end; return nil }) })
	<-entered
	running.Go(func() { _ = m.Do("a", 2, func() error { ran.Store(true); return nil }) })
	awaitUsers(t, m, "a", 2)
	if err := m.Check("b", 1); err != nil {
		t.Errorf("another resource: %v", err)
	}
	if ran.Load() {
		t.Error("two functions ran at once for one resource")
	}
	close(end)
	running.Wait()
	if !ran.Load() {
		t.Error("the second function never ran")
	}
}

// awaitUsers waits until want calls for the resource are running or waiting.
func awaitUsers(t *testing.T, m *Memory, resource string, want int) {
	t.Helper()
	poll.UntilNil(t, func() error {
		if got := m.usersOf(resource); got != want {
			return fmt.Errorf("%d calls for %q, want %d", got, resource, want)
		}
		return nil
	})
}

func (m *Memory) usersOf(resource string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.entries[resource]; e != nil {
		return e.users
	}
	return 0
}

func TestMemoryForgets(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	_ = m.Check("a", 9)
	m.Forget("a")
	m.Forget("never seen")
	if m.Len() != 0 {
		t.Errorf("got %d resources, want 0", m.Len())
	}
	if err := m.Check("a", 1); err != nil {
		t.Errorf("after Forget: %v", err)
	}
}

// If Forget removed an entry that still has waiters, the next Do would create a second one.
func TestMemoryExcludesWhileForgetting(t *testing.T) {
	t.Parallel()
	const writers, writes = 8, 500
	m := newMemory(t)
	var inside atomic.Int32
	var running sync.WaitGroup
	for range writers {
		running.Go(func() {
			for i := range writes {
				_ = m.Do("a", 1, func() error {
					if inside.Add(1) != 1 {
						t.Error("two functions ran at once for one resource")
					}
					runtime.Gosched()
					inside.Add(-1)
					return nil
				})
				if i%3 == 0 {
					m.Forget("a")
				}
			}
		})
	}
	running.Wait()
	m.Forget("a")
	if m.Len() != 0 {
		t.Errorf("got %d resources, want 0", m.Len())
	}
}

func TestMemoryEnforcesMaxResources(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	m.MaxResources = 2
	_ = m.Check("a", 5)
	_ = m.Check("b", 5)
	if err := m.Check("c", 6); !errors.Is(err, ErrFull) {
		t.Errorf("a third resource: got %v, want ErrFull", err)
	}
	if err := m.Check("a", 6); err != nil {
		t.Errorf("a known resource: %v", err)
	}
	if err := m.Check("b", 4); !errors.Is(err, ErrStale) {
		t.Errorf("a known resource: got %v, want ErrStale", err)
	}
	m.Forget("b")
	if err := m.Check("c", 6); err != nil {
		t.Errorf("after Forget: %v", err)
	}
}

func TestMemoryLeaksNoEntryAfterFailures(t *testing.T) {
	t.Parallel()
	m := newMemory(t)
	m.MaxResources = 1
	for _, resource := range []string{"a", "b", "c"} {
		_ = m.Check("bad token", 0)
		if err := m.Check(resource, 5); err != nil {
			t.Fatal(err)
		}
		_ = m.Check(resource, 4)
		_ = m.Check("one too many", 5)
		_ = m.Do(resource, 6, func() error { return errors.New("disk full") })
		m.Forget(resource)
		m.Forget(resource)
		if m.Len() != 0 {
			t.Errorf("got %d resources after forgetting %q, want 0", m.Len(), resource)
		}
	}
}
