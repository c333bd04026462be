package fence

import (
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// newMemory returns a Memory that must have no users and no empty entries when the test ends.
func newMemory(t *testing.T) *Memory {
	m := new(Memory)
	t.Cleanup(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for resource, e := range m.entries {
			if e.users != 0 || e.greatest == 0 {
				t.Errorf("left behind: %q has %d users and token %d", resource, e.users, e.greatest)
			}
		}
	})
	return m
}
