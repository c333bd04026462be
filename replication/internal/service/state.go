// Package service answers one question: may this node decide about locks now, and if not, what
// happens to a request? The running engine writes the [State], and packages shards and session read
// it. Its [Gate] says when the reply to a decision may leave.
//
//	                  promote               handoff, or pause
//	start ─► Buffering ──────► Deciding ◄───────────────────► Frozen
//	          ▲   ▲               ▲                             │
//	          │   ▼               │ promote                     │ demote
//	          │ Redirecting ──────┘                             │
//	          └───┴─────────────────────────────────────────────┘
//
// A stop leads to Refusing, except that a node that redirects keeps doing so.
//
// # The clock lease
//
// A process can be paused without noticing, and another node can take over meanwhile. So Deciding
// is valid only until an instant, which each tick of the engine extends. After that instant
// the node decides nothing until the engine has checked the clocks.
//
// # Invariants
//
//  1. A shard calls [State.MayDecide] under its mutex before every decision.
//  2. After leaving Deciding, the writer locks each shard once. Then no decision is under way.
package service

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Mode says what the node does with requests for locks.
type Mode uint8

const (
	// Buffering means that no active node is known. Requests wait, except those that ask for an
	// immediate answer.
	Buffering Mode = iota
	// Deciding means that this node is active.
	Deciding
	// Frozen means that this node is taking over, handing off or verifying its role. Requests wait.
	Frozen
	// Redirecting means that another node is active.
	Redirecting
	// Refusing means that this node has stopped.
	Refusing
)

// Status is a mode with its details.
type Status struct {
	Mode Mode
	// Active and Generation identify the active node while the mode is Redirecting.
	Active     string
	Generation uint64
}

// State is the service state of a node. It has one writer at a time, and readers never block.
type State struct {
	// RecheckClock is called when the clock lease turns out to have ended. It must not block.
	RecheckClock func()
	// OnSet is called with every new status. It must not block.
	OnSet func(Status)
	// OnLapse is told for how long the clock lease had ended, when a new one starts. It must not block.
	OnLapse func(time.Duration)
	// Gate is open until an engine advances it.
	Gate Gate

	status   atomic.Pointer[Status]
	inSync   atomic.Bool
	stalled  atomic.Bool
	healing  atomic.Bool
	cutOffAt atomic.Int64
	// The clock lease holds until the monotonic instant leaseUntil, while the wall clock stays
	// within leaseLength of leaseWall. All are nanoseconds.
	leaseUntil, leaseWall, leaseLength atomic.Int64
}

// NewState returns the state of a node that has not started.
func NewState() *State {
	s := &State{RecheckClock: func() {}, OnSet: func(Status) {}, OnLapse: func(time.Duration) {}}
	s.Set(Status{Mode: Buffering})
	s.Gate.Advance(GateOpen)
	return s
}

// MayDecide reports whether the tables may grant, release and expire locks at this instant.
func (s *State) MayDecide(now lockcore.Instant) bool {
	if s.Mode() != Deciding {
		return false
	}
	if !s.HasClockLease(now) {
		s.RecheckClock()
		return false
	}
	return true
}

// Mode returns the current mode.
func (s *State) Mode() Mode { return s.status.Load().Mode }

// Status returns the current mode with its details.
func (s *State) Status() Status { return *s.status.Load() }

// Set changes the mode.
func (s *State) Set(status Status) {
	s.OnSet(status)
	s.status.Store(&status)
}

// Ready reports whether this node is active, or a standby in sync, and its disk lets it grant locks.
// Another node may stop then.
func (s *State) Ready() bool {
	if s.stalled.Load() {
		return false
	}
	mode := s.Mode()
	return mode == Deciding || mode == Frozen || mode == Redirecting && s.inSync.Load()
}

// SetInSync changes the result of Ready for a node that redirects.
func (s *State) SetInSync(inSync bool) { s.inSync.Store(inSync) }

// SetStalled says whether the node's disk keeps it from granting locks.
func (s *State) SetStalled(stalled bool) { s.stalled.Store(stalled) }

// Healing reports whether clients must wait for the grants of another node that was active during
// a partition. The tables still decide, because they have to merge those grants.
func (s *State) Healing() bool { return s.healing.Load() }

// SetHealing changes the result of Healing.
func (s *State) SetHealing(healing bool) { s.healing.Store(healing) }

// CutOffAt returns when this active node last lost a standby that may have taken over, or 0 if there is none.
func (s *State) CutOffAt() lockcore.Instant { return lockcore.Instant(s.cutOffAt.Load()) }

// SetCutOffAt changes the result of CutOffAt.
func (s *State) SetCutOffAt(at lockcore.Instant) { s.cutOffAt.Store(int64(at)) }

// ExtendClockLease starts a new clock lease at the given readings of both clocks.
func (s *State) ExtendClockLease(now lockcore.Instant, wall time.Time, length time.Duration) {
	if until := lockcore.Instant(s.leaseUntil.Load()); until > 0 && until < now {
		s.OnLapse(now.Since(until))
	}
	s.leaseLength.Store(int64(length))
	s.leaseUntil.Store(int64(now.Add(length)))
	s.leaseWall.Store(wall.UnixNano())
}

// HasClockLease reports whether the clock lease covers the instant.
func (s *State) HasClockLease(now lockcore.Instant) bool { return int64(now) <= s.leaseUntil.Load() }

// CheckWallClock revokes the clock lease if the wall clock has jumped. That is the only sign of a
// suspended machine, whose monotonic clock stands still.
func (s *State) CheckWallClock(wall time.Time) {
	drift, limit := wall.UnixNano()-s.leaseWall.Load(), s.leaseLength.Load()
	if drift > limit || drift < -limit {
		s.leaseUntil.Store(math.MinInt64)
		s.RecheckClock()
	}
}
