package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Parting describes the locks that a stopping node must save.
type Parting struct {
	// Lineage ends at their position.
	Lineage copies.Lineage
	// Active reports whether the node was active until its stop, and Last whether no peer can take over.
	Active, Last bool
}

// errWaitsInDoubt is a reason to write no state file. That file cannot record a doubt, so it would pass
// for complete if an operator deleted the journal's directory.
var errWaitsInDoubt = errors.New("the locks are in doubt, which only the journal's directory records")

// Save keeps the suspended shards for the next start. It closes the journal, and exports the state file.
// It returns an error if neither has the locks.
func (s *Store) Save(ctx context.Context, p *Parting) error {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	bound := s.bound
	if s.boundOutdated() || bound < s.manifest.get().Floor {
		bound = max(s.nextBound(), s.manifest.get().Floor)
	}
	e := s.encodeShards(bound)

	// The journal comes first, because the storage may hang until the process is killed.
	s.manifest.change(func(m *manifest) { m.Floor, m.Lineage = bound, p.Lineage })
	journalErr := s.Journal.finish(p, e)
	stateErr := errWaitsInDoubt
	if journalErr != nil || !s.Doubts.Current().Waits() {
		stateErr = s.writeState(ctx, e)
	}
	if stateErr == nil {
		s.manifest.change(func(m *manifest) {
			m.StateFile, m.Closed = bound, p.Last
			if journalErr != nil {
				m.Locks = locksExported
			}
		})
	}
	return s.logSaved(e, journalErr, stateErr)
}

func (s *Store) encodeShards(bound uint64) *Encoder {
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

// Capture returns the content of shards that another copy is about to overwrite. It does not block.
func (s *Store) Capture() (*State, error) {
	state, err := Decode(s.encodeShards(0).Finish())
	if err == nil {
		state.noteDowntime(s.env)
	}
	return state, err
}

// writeState writes the state file after its bound, which a node without a manifest compares it with.
func (s *Store) writeState(ctx context.Context, e *Encoder) error {
	if s.boundOutdated() || s.bound != e.generation {
		if err := s.writeBound(ctx, e.generation); err != nil {
			return err
		}
	}
	if err := s.place.Load().Store(ctx, s.stateKey(), e.Finish()); err != nil {
		return fmt.Errorf("storing the state: %w", err)
	}
	return nil
}

// logSaved logs the result of Save, and returns its error.
func (s *Store) logSaved(e *Encoder, journalErr, stateErr error) error {
	log, held := s.env.Log(), zap.Int("held", e.held)
	if stateErr == nil {
		log.Info("saved the held locks for the next start", zap.String("event", "state-stored"), held, zap.Int("waiting", e.waiting))
		return nil
	}
	if journalErr == nil {
		log.Warn("could not write the state file: the journal keeps the locks", zap.String("event", "state-left-to-journal"), held, zap.Error(stateErr))
		return nil
	}

	err := stateErr
	if !errors.Is(journalErr, errNoDir) {
		err = fmt.Errorf("%w; writing the journal: %w", stateErr, journalErr)
	}
	if e.held > 0 {
		log.Error("could not save the held locks; let their holders finish before you start this node",
			zap.String("event", "state-not-stored"), held, zap.Error(err))
		return err
	}

	log.Error("could not write the state file, but no locks were held", zap.String("event", "state-not-stored"), held, zap.Error(err))
	if s.Journal.isPrivate() {
		return nil // A site's Caddy must not exit with a failure if it has lost nothing.
	}
	return err
}

// Close ends a planned stop, after Save if that is needed. The store writes nothing in its directory
// afterwards.
func (s *Store) Close() {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	s.CheckDir()
	s.Journal.seal()
	s.Journal.discardRetired()
	s.Journal.Close()
	s.Journal.moveOut()

	// Save has noted the state file, and whether this node stopped last, only in memory.
	if !s.Journal.HasForeignData() {
		s.writeManifest()
	}
	s.Journal.ReleaseDir()
}
