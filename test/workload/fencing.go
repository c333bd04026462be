package workload

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/fence"
)

// resource is the name of a counter at its own fence.
const resource = "counter"

// Counter is a resource that rejects stale fencing tokens. The zero value is ready to use.
type Counter struct {
	// Value is updated by a read and a later write. Writes counts those writes, so the two differ
	// if an update was lost. The fence guards both.
	Value, Writes int
	// TornReads counts the calls of Read that saw two values. It is updated atomically.
	TornReads int32

	fence fence.Memory
}

// Increment reads the value, sleeps for workTime, and writes the value plus one. It returns an
// error if the counter has seen a greater token. It is safe for concurrent use.
func (c *Counter) Increment(token uint64, workTime time.Duration) error {
	var read int
	err := c.fence.Do(resource, token, func() error {
		read = c.Value
		return nil
	})
	time.Sleep(workTime)
	if err != nil {
		return err
	}
	return c.fence.Do(resource, token, func() error {
		c.Value = read + 1
		c.Writes++
		return nil
	})
}

// Read reads the value as a shared holder, sleeps for workTime, and reads it again. It returns an
// error if the counter has seen a greater exclusive token. It is safe for concurrent use.
func (c *Counter) Read(token uint64, workTime time.Duration) error {
	var first int
	err := c.fence.DoShared(resource, token, func() error {
		first = c.Value
		return nil
	})
	time.Sleep(workTime)
	if err != nil {
		return err
	}
	return c.fence.DoShared(resource, token, func() error {
		if c.Value != first {
			atomic.AddInt32(&c.TornReads, 1)
		}
		return nil
	})
}

// Check returns an error if an update was lost or changed the value under a reader. All calls of
// Increment and Read must have returned.
func (c *Counter) Check() error {
	if c.TornReads > 0 {
		return fmt.Errorf("the value changed under %d readers", c.TornReads)
	}
	if c.Value != c.Writes {
		return fmt.Errorf("lost %d of %d updates", c.Writes-c.Value, c.Writes)
	}
	return nil
}

// Tokens maps every token that was granted to its key.
type Tokens map[uint64]string

// Add records a grant. It returns an error if the token was granted before.
func (t Tokens) Add(token uint64, key string) error {
	if other, ok := t[token]; ok {
		return fmt.Errorf("token %d was granted twice, for %s and for %s", token, other, key)
	}
	t[token] = key
	return nil
}
