package service

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// GateOpen is the acknowledged index while no reply has to wait for a standby.
const GateOpen uint64 = math.MaxUint64

// Gate delays a reply until other nodes have acknowledged its decision. The engine that runs gives each
// decision an index, and advances the gate. Its methods may be called concurrently.
type Gate struct {
	// Release writes the replies that no longer wait. It runs under the engine's mutex, so it must wait for
	// neither a socket nor the disk. It is set before the first waiter.
	Release func([]DelayedReplies)

	acked atomic.Uint64

	mu      sync.Mutex
	waiters []*GateWaiter
}

// GateWaiter is a connection's place at the gate.
type GateWaiter struct {
	Replies DelayedReplies
	// index is the awaited entry, or 0. It is guarded by Gate.mu.
	index uint64
}

// DelayedReplies are the replies of one connection.
type DelayedReplies interface {
	// DelayedBytes returns the size of the replies that still wait.
	DelayedBytes() int
}

// Active reports whether replies have to wait for standbys.
func (g *Gate) Active() bool { return g.acked.Load() != GateOpen }

// Acked returns the index up to which replies may leave.
func (g *Gate) Acked() uint64 { return g.acked.Load() }

// AddWaiter flushes the replies once the index is acknowledged. It returns false, and does
// nothing, if it already is.
func (g *Gate) AddWaiter(w *GateWaiter, index uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if index <= g.acked.Load() {
		return false
	}
	if w.index == 0 {
		w.index = index
		g.waiters = append(g.waiters, w)
	}
	return true
}

// Advance releases the replies that wait for entries up to acked.
func (g *Gate) Advance(acked uint64) {
	var released []DelayedReplies
	g.mu.Lock()
	g.acked.Store(acked)
	g.waiters = slices.DeleteFunc(g.waiters, func(w *GateWaiter) bool {
		if w.index > acked {
			return false
		}
		w.index = 0
		released = append(released, w.Replies)
		return true
	})
	g.mu.Unlock()
	if released != nil {
		g.Release(released)
	}
}

// CloseAt makes an open gate delay the replies to the entries after index. It takes no mutex.
func (g *Gate) CloseAt(index uint64) { g.acked.CompareAndSwap(GateOpen, index) }

// Check verifies that no connection waits for an acknowledgement that has arrived.
func (g *Gate) Check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, w := range g.waiters {
		if w.index <= g.Acked() {
			return fmt.Errorf("no-stall: a reply waits for entry %d, and entry %d is acknowledged", w.index, g.Acked())
		}
	}
	return nil
}

// CheckIdle verifies that no reply waits after all clients have disconnected.
func (g *Gate) CheckIdle() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	size := 0
	for _, w := range g.waiters {
		size += w.Replies.DelayedBytes()
	}
	if size != 0 {
		return fmt.Errorf("no-leak: bytes of delayed replies: %d left, want 0", size)
	}
	return nil
}
