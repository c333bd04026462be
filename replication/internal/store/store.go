// Package store keeps what survives a restart: the journal of the active node's decisions, the doubt
// after a loss, the generation bound, and the locks that the last node saved when it stopped. The
// first two are in the journal's directory, and the others in the storage.
//
//	shards ─► Recorder ─► journal ───────────────────┐
//	   └────► Save ─────► state file ─ planned stop ─┴─► Load ─► Restore, or Doubts
//
// # Invariants
//
//  1. No token exceeds the stored generation bound. The bound moves ahead in the background before
//     the token counter overflows.
//  2. The journal is complete in itself. It and the state file are dropped only for a greater bound,
//     or for another node's copy. A missing or unreadable file proves nothing.
//  3. A node decides only once no older journal or state file could come back after a crash. The storage
//     need not sync, so the journal or a note beside it must outdate the state file (served.go).
//  4. No reply leaves before its decision is in the journal, unless the disk has none.
//  5. A journal records each bound before it is stored.
//  6. A doubt is stored before the files that caused it are replaced.
//  7. A failing storage delays a start or a stop. It prevents a start only if it denies access.
package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The files, after the node's prefix.
const (
	generationFile = "generation"
	stateFile      = "state"
)

// Store is a node's persistent state. Its methods may be called concurrently. They can wait for the
// storage unless they say otherwise.
type Store struct {
	Journal *Recorder
	Doubts  *Doubts

	env    *env.Env
	shards *shards.Set
	place  atomic.Pointer[place]
	// staleState reports whether the storage still has the state file from which this node went on.
	staleState atomic.Bool
	// boundRequested signals that a higher bound should be stored.
	boundRequested chan struct{}
	// lastErr is boundErr for readers that must not wait for mu.
	lastErr atomic.Pointer[error]

	// unmergedChange is the next content of that note, which is empty for none. unmerged is its
	// content at the start.
	unmergedChange atomic.Pointer[[]byte]
	unmerged       *State
	unmergedMu     sync.Mutex

	grants storedGrants

	mu sync.Mutex
	// bound is the last bound that this process tried to store, and boundErr the result.
	bound    uint64
	boundErr error
	// stored is the last bound that is known to be in the storage, and lastBound the result of Load.
	stored, lastBound uint64
	loadErr           error
	// served is the bound that this process has put into servedNote.
	served        uint64
	servedEarlier earlierNote
	// saved is the loaded state file or journal, until it is invalidated.
	saved *State
}

// place is a storage, and the prefix of this node's keys in it.
type place struct {
	Storage
	prefix string
}

// New returns a store that needs Configure.
func New(e *env.Env, set *shards.Set, log *oplog.Log) *Store {
	return &Store{
		Journal: &Recorder{OnStalled: func() {}, env: e, shards: set, log: log}, Doubts: &Doubts{env: e},
		env: e, shards: set, boundRequested: make(chan struct{}, 1),
	}
}

// Configure sets the storage, and the prefix of this node's keys in it. It does not block.
func (s *Store) Configure(storage Storage, prefix string) {
	if !s.env.Simulated {
		storage = interruptible{storage}
	}
	s.place.Store(&place{storage, prefix})
}

// Stalled reports whether the node must not decide, because of its disk or its storage. It does not
// block.
func (s *Store) Stalled() bool {
	return s.Journal.Stalled() || s.staleState.Load() && !s.Journal.supersedesState()
}

// Restore fills the shards with all of a saved state, or with none of it.
func (s *Store) Restore(saved *State) {
	saved.Age(s.env.Wall(), s.env.Options())
	if err := saved.fill(s.shards, s.env.Now()); err != nil {
		s.shards.Clear()
		s.env.Log().Error("cannot restore the saved locks", zap.String("event", "state-not-restored"), zap.Error(err))
		s.Doubts.Raise("the saved locks are invalid: "+err.Error(), s.env.Options().Durable())
		return
	}
	held, waiting, downtime := zap.Int("held", len(saved.Held)), zap.Int("waiting", len(saved.Waiting)), s.env.Wall().Sub(saved.Written)
	if saved.FromJournal {
		s.env.Log().Warn("this node crashed or saved no state file: restored its locks from the journal", zap.String("event", "journal-restored"),
			held, waiting, zap.Duration("since_last_record", downtime))
		return
	}
	s.env.Log().Info("restored the saved locks", zap.String("event", "state-restored"), held, waiting, zap.Duration("stopped_for", downtime))
}

// Activate prepares for the first grants after a start. It restores the saved locks if restore is
// set, begins the journal, stores the generation and deletes the state file.
func (s *Store) Activate(ctx context.Context, generation uint64, restore bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := s.saved
	s.saved = nil
	ctx, cancel := timeoutAfter(ctx, func() {
		if restore && saved != nil && !s.env.Stopped() {
			s.Restore(saved)
		}
		s.Doubts.save()
		s.Journal.startAfterRestart(bounds{s.stored, generation})
	})
	defer cancel()
	storeErr := s.writeBound(ctx, generation)
	if s.env.Stopped() { // A stopping node writes a new file, which must stay.
		return
	}
	if saved != nil && !s.voidState(ctx, saved, storeErr) {
		s.forgetServed() // The state file stays valid meanwhile, but the journal may outdate it at any time.
		return
	}
	s.noteServed(generation)
}

// voidState deletes the state file. It returns false if the node stalls, because neither that nor a new
// bound keeps the file from the next start. storeErr is the result of storing the bound.
func (s *Store) voidState(ctx context.Context, saved *State, storeErr error) (ok bool) {
	deleteErr := s.deleteState(ctx)
	s.staleState.Store(storeErr != nil && deleteErr != nil && !saved.FromJournal)
	if !s.staleState.Load() || !s.Stalled() {
		return true
	}
	s.env.Log().Error("cannot write the data directory: this node grants no locks until it can", zap.String("event", "state-not-voided"),
		zap.NamedError("storing", storeErr), zap.NamedError("deleting", deleteErr))
	return false
}

// timeoutAfter runs work, and then returns a context for the storage. The work's time does not count
// against a deadline of ctx, because millions of locks take longer than any storage may.
func timeoutAfter(ctx context.Context, work func()) (context.Context, context.CancelFunc) {
	timeout := Timeout
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil {
		ctx, timeout = context.WithoutCancel(ctx), min(timeout, time.Until(deadline))
	}
	work()
	return context.WithTimeout(ctx, timeout)
}

// Follow stores the generation of the active node, and deletes the state file and the journal.
func (s *Store) Follow(generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.env.Stopped() {
		return
	}
	s.noteServed(max(generation, s.bound))
	s.Journal.Discard()
	if generation <= s.bound {
		return
	}
	_ = s.writeBound(s.env.Context, generation)
	if s.saved != nil {
		s.saved = nil
		_ = s.deleteState(s.env.Context)
	}
}

// Saved returns the loaded state, or nil after Activate or Follow.
func (s *Store) Saved() *State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.saved
}

func (s *Store) deleteState(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	at := s.place.Load()
	return at.Delete(ctx, at.prefix+stateFile)
}

// Snapshot encodes the suspended shards for Save.
func (s *Store) Snapshot() *Encoder {
	s.mu.Lock()
	defer s.mu.Unlock()
	bound := s.bound
	if s.boundOutdated() {
		bound = s.nextBound()
	}
	e := NewEncoder(bound, s.env.Wall())
	for i := range shards.Count {
		s.shards.At(i).With(s.env.Now(), func(t *lockcore.Table, at lockcore.Instant) { t.Snapshot(at, e.AddHeld, e.AddWaiting) })
		if i == 0 {
			// Growing step by step would need twice the memory, which a full node does not have.
			e.buf = slices.Grow(e.buf, len(e.buf)*(shards.Count-1)*17/16)
		}
	}
	return e
}

// errWaitsInDoubt is a reason to write no state file. That file cannot record a doubt, so it would pass
// for complete if an operator deleted the journal's directory.
var errWaitsInDoubt = errors.New("the locks are in doubt, which only the journal's directory records")

// Save writes a snapshot as the state file, after the bound that makes it valid. The journal
// stays, because a storage need not keep its last writes over a power loss. A node that waits in doubt
// leaves its locks to the journal if it can.
func (s *Store) Save(ctx context.Context, e *Encoder) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := errWaitsInDoubt
	if !s.Doubts.Current().Waits() || !s.Journal.keep() {
		err = s.writeState(ctx, e)
	}
	if s.Doubts.save(); s.Doubts.isUnsaved() {
		s.voidServed() // A damaged or missing journal then causes the doubt again.
	} else if err == nil {
		s.noteServed(e.generation)
	}
	switch log, kept := s.env.Log(), s.Journal.keep(); {
	case err != nil && kept:
		log.Warn("could not write the state file: the journal keeps the locks", zap.String("event", "state-left-to-journal"), zap.Int("held", e.held), zap.Error(err))
		return nil
	case err == nil:
		log.Info("saved the held locks for the next start", zap.String("event", "state-stored"), zap.Int("held", e.held), zap.Int("waiting", e.waiting))
	case e.held == 0:
		log.Error("could not write the state file, but no locks were held", zap.String("event", "state-not-stored"), zap.Int("held", 0), zap.Error(err))
	default:
		log.Error("could not save the held locks", zap.String("event", "state-not-stored"), zap.Int("held", e.held), zap.Error(err))
	}
	return err
}

func (s *Store) writeState(ctx context.Context, e *Encoder) error {
	if s.boundOutdated() {
		if err := s.writeBound(ctx, e.generation); err != nil {
			return err
		}
	}
	at := s.place.Load()
	if err := at.Store(ctx, at.prefix+stateFile, e.Finish()); err != nil {
		return fmt.Errorf("storing the state: %w", err)
	}
	return nil
}
