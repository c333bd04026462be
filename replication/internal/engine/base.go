package engine

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Base is the state and the methods that both engines have. An engine embeds it.
type Base struct {
	*Parts
	// Tick is the engine's periodic work, which extends the clock lease. It takes Mu.
	Tick           func()
	recheckPending atomic.Bool
	// LinksByConn maps each [peer.Conn] to the engine's link, so that its writer finds the output without Mu.
	LinksByConn sync.Map

	// Mu guards the fields below, and those of the engine.
	Mu sync.Mutex
	// Transport is nil until the engine has peers.
	Transport Transport
	// changed is closed when a waiting caller should look again. It is nil while none waits.
	changed   chan struct{}
	roleLines logline.Limiter
}

// RecheckClock runs a tick soon, and then resumes the work that found the clock lease ended. It
// does not block or need Mu.
func (b *Base) RecheckClock() {
	if !b.recheckPending.CompareAndSwap(false, true) {
		return
	}
	b.Env.Go(func() {
		b.recheckPending.Store(false)
		b.Tick()
		if b.State.HasClockLease(b.Env.Now()) { // A stopped node has none, and would loop.
			b.Shards.Resume()
			b.Clients.RetryBuffered()
		}
	})
}

// WaitWhile releases Mu while the condition holds, until the timeout or the end of ctx.
func (b *Base) WaitWhile(ctx context.Context, timeout time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for condition() && ctx.Err() == nil {
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.Mu.Unlock()
		select {
		case <-changed:
		case <-time.After(time.Second): // Losing the last possible successor is not always signalled.
		case <-ctx.Done():
		}
		b.Mu.Lock()
	}
}

// SignalChange makes the callers of WaitWhile test their conditions again. The caller holds Mu.
func (b *Base) SignalChange() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// Locked implements [Engine].
func (b *Base) Locked() bool {
	if !b.Mu.TryLock() {
		return true
	}
	b.Mu.Unlock()
	return false
}

// DemoteTables turns the suspended tables into read-only copies. The acquire of a waiter whose client
// cannot resend it is retried as a new request.
func (b *Base) DemoteTables() {
	if dequeued := b.Shards.Demote(); len(dequeued) > 0 {
		b.Env.Go(func() { b.Clients.Requeue(dequeued) })
	}
}

// RefuseRequests is the first step of a stop. A node that redirects keeps doing so.
func (b *Base) RefuseRequests() {
	if b.State.Mode() != service.Redirecting {
		b.State.Set(service.Status{Mode: service.Refusing})
	}
}

// ErrCannotRecover means that a recovery is not needed, or not possible at this node.
var ErrCannotRecover = errors.New("cannot recover")

// EndDoubt is the recovery of a node that is in doubt. The caller does not hold Mu.
func (b *Base) EndDoubt(doubt *copies.Doubt, dryRun bool, by string) Recovery {
	if !dryRun {
		reason := strings.TrimSuffix("an operator has accepted the loss: "+by, ": ")
		b.Store.Doubts.Apply(func(s *copies.Standing) { s.Accept(reason) })
		b.RecheckClock()
	}
	stats := b.Shards.Stats()
	return Recovery{Doubt: doubt, Held: stats.Holders, Waiting: stats.Waiting}
}
