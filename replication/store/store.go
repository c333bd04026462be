// Package store keeps the three things that survive a restart: the generation bound, the locks that
// the last node saved when it stopped, and the journal of the active node's decisions.
//
//	shards ─► Recorder ─► journal ─── crash ────► ReadJournal ─┐
//	   └────► Save ─────► state file ─ planned stop ───────────┴─► Load ─► Restore
//
// # Invariants
//
//  1. No token exceeds the stored generation bound. The bound moves ahead in the background before
//     the token counter overflows.
//  2. A state file is valid only while the stored bound equals its generation. A node stores a new
//     bound before it grants anything, so an old file never brings a released lock back.
//  3. A failing storage delays a start or a stop, but prevents neither. Tokens then grow by the
//     wall clock alone.
//  4. No reply leaves before its decision is in the journal, unless the journal has failed.
//  5. A journal records each bound before it is stored, and counts only under the last one. A journal
//     that misses a decision is removed, or else voided by a new bound.
package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/env"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/shards"
)

// The files, after the node's prefix.
const (
	generationFile = "generation"
	stateFile      = "state"
)

// Store is a node's persistent state. Its methods may be called concurrently. All but Err and
// RequestBound can wait for the storage.
type Store struct {
	Journal *Recorder

	env    *env.Env
	shards *shards.Set
	// staleJournal reports whether only a new bound can void the journal.
	staleJournal atomic.Bool
	// boundRequested signals that a higher bound should be stored.
	boundRequested chan struct{}
	// lastErr is boundErr for readers that must not wait for mu.
	lastErr atomic.Pointer[error]

	mu      sync.Mutex
	storage Storage
	prefix  string
	// bound is the last bound that this process tried to store, and boundErr the result.
	bound    uint64
	boundErr error
	// stored is the last bound that is known to be in the storage.
	stored uint64
	// saved is the loaded state file or journal, until it is invalidated.
	saved *State
	// crashed waits for Load.
	crashed *crashed
}

// New returns a store that needs Configure.
func New(e *env.Env, set *shards.Set, log *oplog.Log) *Store {
	s := &Store{env: e, shards: set, boundRequested: make(chan struct{}, 1)}
	s.Journal = &Recorder{env: e, shards: set, log: log, onStale: func() {
		s.staleJournal.Store(true)
		s.RequestBound()
	}}
	return s
}

// UseJournal sets the journal's directory and size. Call it at most once, before the node starts.
func (s *Store) UseJournal(dir journal.Dir, budget journal.Budget) {
	r := s.Journal
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files, r.budget = journal.NewFiles(dir), budget
}

// Configure sets the storage, and the prefix of this node's keys in it.
func (s *Store) Configure(storage Storage, prefix string) {
	if !s.env.Simulated {
		storage = interruptible{storage}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storage, s.prefix = storage, prefix
}

// Load returns the stored bound and the valid saved state, or 0 and nil. It logs any errors.
func (s *Store) Load(ctx context.Context) (bound uint64, saved *State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bound, err := s.readBound(ctx)
	if err != nil {
		s.env.Log().Warn("cannot read the stored generation: using the clock instead", zap.String("event", "generation-not-read"), zap.Error(err))
	}
	s.stored, s.saved = bound, s.readState(ctx, bound)
	journaled, recorded := s.takeCrashed(bound, s.saved != nil)
	s.saved = cmp.Or(s.saved, journaled)
	return max(bound, recorded), s.saved
}

func (s *Store) readState(ctx context.Context, bound uint64) *State {
	log, key := s.env.Log(), s.prefix+stateFile
	file, err := s.storage.Load(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		log.Error("cannot read the state file: starting without the saved locks", zap.String("event", "state-not-read"), zap.Error(err))
		return nil
	}
	state, err := Decode(file)
	if err != nil {
		s.setAside(ctx, file, err)
		return nil
	}
	if state.Generation != bound {
		log.Warn("ignored an outdated state file", zap.String("event", "state-outdated"), zap.String("file", key),
			zap.Uint64("its_generation", state.Generation), zap.Uint64("last_generation", bound))
		return nil
	}
	return state
}

// setAside renames a state file that is damaged or from a later release.
func (s *Store) setAside(ctx context.Context, file []byte, reason error) {
	key := s.prefix + stateFile
	aside := key + ".unreadable"
	err := s.storage.Store(ctx, aside, file)
	if err == nil {
		err = s.storage.Delete(ctx, key)
	}
	s.env.Log().Warn("set aside an unreadable state file: starting without the saved locks", zap.String("event", "state-unreadable"),
		zap.String("file", key), zap.String("set_aside_as", aside), zap.Error(reason), zap.NamedError("setting_aside", err))
}

// Restore fills the shards with all of a saved state, or with none of it.
func (s *Store) Restore(saved *State) {
	if s.fill(saved) {
		s.logRestored(saved)
	}
}

func (s *Store) fill(saved *State) (ok bool) {
	saved.Age(s.env.Wall(), s.env.Options())
	err := saved.fill(s.shards, s.env.Now())
	if err != nil {
		s.shards.Clear()
		s.env.Log().Error("cannot restore the saved locks", zap.String("event", "state-not-restored"), zap.Error(err))
	}
	return err == nil
}

func (s *Store) logRestored(saved *State) {
	held, waiting, downtime := zap.Int("held", len(saved.Held)), zap.Int("waiting", len(saved.Waiting)), s.env.Wall().Sub(saved.Written)
	if saved.FromJournal {
		s.env.Log().Warn("this node did not stop as planned: restored its locks from the journal", zap.String("event", "journal-restored"),
			held, waiting, zap.Duration("since_last_record", downtime))
		return
	}
	s.env.Log().Info("restored the saved locks", zap.String("event", "state-restored"), held, waiting, zap.Duration("stopped_for", downtime))
}

// Activate prepares for the first grants after a start. It restores the saved locks if restore is
// set, begins the journal, stores the generation and deletes the state file. It returns false if the
// file is still valid. Its locks must not be used then, because the next start would bring the
// released ones back.
func (s *Store) Activate(ctx context.Context, generation uint64, restore bool) (usable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := s.saved
	s.saved = nil
	ctx, cancel := timeoutAfter(ctx, func() {
		restore = restore && saved != nil && !s.env.Stopped() && s.fill(saved)
		s.Journal.startAfterRestart(bounds{s.stored, generation})
	})
	defer cancel()
	storeErr := s.writeBound(ctx, generation)
	if saved == nil || s.env.Stopped() { // A stopping node writes a new file, which must stay.
		return true
	}
	if deleteErr := s.deleteState(ctx); storeErr != nil && deleteErr != nil && !saved.FromJournal {
		s.env.Log().Error("cannot write the data directory: starting without the saved locks", zap.String("event", "state-not-voided"),
			zap.String("delete_before_next_start", s.prefix+stateFile), zap.NamedError("storing", storeErr), zap.NamedError("deleting", deleteErr))
		if restore {
			s.shards.Clear()
			s.Journal.Begin()
		}
		return false
	}
	if restore {
		s.logRestored(saved)
	}
	return true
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
	return s.storage.Delete(ctx, s.prefix+stateFile)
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

// Save writes a snapshot as the state file, after the bound that makes it valid. The file replaces
// the journal. If it cannot be written, the journal stays.
func (s *Store) Save(ctx context.Context, e *Encoder) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.writeState(ctx, e)
	switch log := s.env.Log(); {
	case err != nil && s.Journal.keep():
		log.Warn("could not write the state file: the journal keeps the locks", zap.String("event", "state-left-to-journal"), zap.Int("held", e.held), zap.Error(err))
		return nil
	case err == nil:
		s.Journal.Discard()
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
	if err := s.storage.Store(ctx, s.prefix+stateFile, e.Finish()); err != nil {
		return fmt.Errorf("storing the state: %w", err)
	}
	return nil
}
