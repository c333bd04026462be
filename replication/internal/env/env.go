package env

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/config"
)

// ErrStopped means that the node has stopped. Its text is sent to peers.
var ErrStopped = errors.New("the lock node has been shut down")

// Env is shared by all parts of one node. Its methods may be called concurrently.
type Env struct {
	Runtime
	// Sizes do not change once the node is built.
	Sizes Sizes
	// Context is cancelled when the node stops.
	Context context.Context

	cancel  context.CancelFunc
	loops   sync.WaitGroup
	options atomic.Pointer[config.Options]

	log, clientLog, repeatLog atomic.Pointer[zap.Logger]
	clientBudget              logline.Budget
}

// New returns an environment with the default options that logs nothing.
func New(runtime Runtime) *Env {
	e := &Env{Runtime: runtime}
	e.Context, e.cancel = context.WithCancel(context.Background())
	e.clientBudget.Clock = func() time.Duration { return time.Duration(e.Now()) }
	if !e.Simulated {
		e.clientBudget.AfterFunc = func(d time.Duration, f func()) { e.AfterFunc(d, f) }
	}
	e.SetOptions(config.DefaultOptions())
	e.SetLog(zap.NewNop())
	return e
}

// StartLoop runs a background loop, which must return when Context is cancelled. It does nothing
// in a simulation.
func (e *Env) StartLoop(loop func()) {
	if !e.Simulated {
		e.loops.Go(loop)
	}
}

// Stop cancels Context and waits for the background loops.
func (e *Env) Stop() {
	e.cancel()
	e.loops.Wait()
}

// Stopped reports whether Stop was called.
func (e *Env) Stopped() bool { return e.Context.Err() != nil }

// Options returns the current options. They are immutable, so a new pointer means a change.
func (e *Env) Options() *config.Options { return e.options.Load() }

// SetOptions replaces the options.
func (e *Env) SetOptions(o config.Options) { e.options.Store(&o) }

// UpdateOptions changes some options without undoing a concurrent reload. It may call change more
// than once.
func (e *Env) UpdateOptions(change func(*config.Options)) {
	for {
		old := e.Options()
		updated := *old
		change(&updated)
		if updated == *old || e.options.CompareAndSwap(old, &updated) {
			return
		}
	}
}

// Log returns the node's logger.
func (e *Env) Log() *zap.Logger { return e.log.Load() }

// ClientLog returns the logger for lines that clients can cause at any rate. Each client has a
// budget.
func (e *Env) ClientLog() *zap.Logger { return e.clientLog.Load() }

// RepeatLog returns the logger for lasting problems. It writes each message once a minute.
func (e *Env) RepeatLog() *zap.Logger { return e.repeatLog.Load() }

// SetLog replaces the logger. The caller may close the previous one afterwards.
func (e *Env) SetLog(log *zap.Logger) {
	e.FlushLog()
	log = logline.Printable(log)
	e.log.Store(log)
	e.clientLog.Store(e.clientBudget.Logger(log))
	e.repeatLog.Store(log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Minute, 1, 0)
	})))
}

// FlushLog logs how many lines ClientLog has dropped.
func (e *Env) FlushLog() { e.clientBudget.Flush() }

// Sizes are the thresholds at which a node splits or delays its work. The simulator makes them small,
// because a run has too few locks to reach the defaults. A field of 0 selects the default.
type Sizes struct {
	// Chunk is the bytes of locks in one frame of a copy for a standby.
	Chunk int
	// Batch is the bytes of decisions in one entry of a quorum's log.
	Batch int
	// Part is the bytes of a Raft message in one frame.
	Part int
	// InFlight is the bytes of entries on their way to one follower.
	InFlight int
	// Round is the number of concurrent requests above which a round waits for them.
	Round int
}
