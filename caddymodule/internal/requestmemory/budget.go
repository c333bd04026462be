// Package requestmemory counts waiting HTTP requests and their bodies in the memory budget of the
// process. If the process runs a node, the requests share that budget with the node's clients.
package requestmemory

import (
	"errors"
	"math"
	"sync"

	"github.com/caddylock/caddylock/replication"
)

// ErrFull says that a request cannot wait, because it does not fit into the budget.
var ErrFull = errors.New("the server has no memory for more waiting requests")

// Requests may take so many eighths of the free memory. The rest is for the node, so that a flood of
// HTTP requests does not keep its other clients from getting locks.
const (
	waitingEighths = 6
	briefEighths   = 7
)

// Budget counts the bytes of waiting requests. It is safe for concurrent use.
type Budget struct {
	mu sync.Mutex
	// limit applies while there is no node. 0 means no limit.
	limit int64
	taken int64
	// node counts taken too, unless it is nil.
	node *replication.FrontEndMemory
}

// NewBudget returns a budget of limit bytes, or without a limit for 0.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// ShareWith moves the requests into the budget of a node, or out of it if node is nil.
func (b *Budget) ShareWith(node *replication.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.node != nil {
		b.node.Add(-b.taken)
		b.node = nil
	}
	if node != nil {
		b.node = node.FrontEndMemory()
		b.node.Add(b.taken)
	}
}

// Take counts n more bytes. If they do not fit, it counts nothing and returns [ErrFull].
func (b *Budget) Take(n int64) error { return b.take(n, waitingEighths) }

// TakeBriefly is like Take for a request that joins no queue. It still fits when waiters do not.
func (b *Budget) TakeBriefly(n int64) error { return b.take(n, briefEighths) }

func (b *Budget) take(n, eighths int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	if n > b.room(eighths)-b.taken {
		if b.node != nil {
			b.node.NoteRefusal()
		}
		return ErrFull
	}
	b.add(n)
	return nil
}

// Return gives back n bytes that Take has counted.
func (b *Budget) Return(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(-n)
}

func (b *Budget) add(n int64) {
	b.taken += n
	if b.node != nil {
		b.node.Add(n)
	}
}

// Room returns how many bytes all waiting requests together may take now, including those that they have.
func (b *Budget) Room() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.room(waitingEighths)
}

func (b *Budget) room(eighths int64) int64 {
	free := b.limit
	if b.node != nil {
		free = b.node.Available()
	}
	if free == 0 {
		return math.MaxInt64
	}
	return free / 8 * eighths
}
