package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/journal"
)

// Open reads the journal's directory, which the store writes from now on. Call it at most once,
// before the node starts. It returns an error if a file cannot be read, or if the node may not write
// there, because the node would have to start without knowing its locks.
func (s *Store) Open(dir journal.Dir, budget journal.Budget) (journal.Contents, error) {
	c, err := journal.Read(dir)
	if err != nil {
		s.env.Log().Error("cannot read the journal: this node does not start", zap.String("event", "journal-not-read"), zap.Error(err))
		return c, fmt.Errorf("reading the journal: %w", err)
	}
	exists := c.Snapshot != nil || c.Damage != nil
	if exists || s.env.Options().Journal != config.JournalOff {
		if err := journal.Probe(dir); errors.Is(err, fs.ErrPermission) {
			return c, fmt.Errorf("writing the journal: %w", err)
		}
	}
	s.Doubts.longest.load(s.env, dir)
	s.servedEarlier, err = readServed(dir)
	if err := errors.Join(err, s.Doubts.load(dir), s.loadUnmerged(dir)); err != nil {
		return c, fmt.Errorf("reading the journal: %w", err)
	}
	s.Doubts.longest.save(s.env, dir)
	if c.Torn > 0 && c.Damage == nil {
		s.env.Log().Warn("discarded the journal's last record, which a crash had left incomplete", zap.String("event", "journal-torn"),
			zap.String("directory", dir.Path("")), zap.Int("bytes", c.Torn))
	}
	r := s.Journal
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dir, r.files, r.budget, r.onDisk = dir, journal.NewFiles(dir), budget, exists
	return c, nil
}

// Load chooses between the state file and the journal from Open. [Store.Saved] then has the newer one,
// unless a later bound shows that the node has served since. Load raises a doubt if that may lack
// locks. durable says whether the node must then grant nothing. It drops the records of c as
// early as it can, to save memory. It returns an error only if the storage denies access.
func (s *Store) Load(ctx context.Context, c *journal.Contents, durable bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	stored, boundErr := s.readBound(ctx)
	recorded := lastBounds(*c)
	bound := max(stored, recorded.next, s.servedEarlier.bound)
	hasJournal := c.Snapshot != nil
	state, stateErr := s.readState(ctx, bound, c)
	if s.loadErr = errors.Join(boundErr, stateErr); errors.Is(s.loadErr, fs.ErrPermission) {
		return s.loadErr
	}
	if boundErr != nil {
		s.env.Log().Warn("cannot read the stored generation: using the clock instead", zap.String("event", "generation-not-read"), zap.Error(boundErr))
	}
	s.stored, s.saved, s.lastBound = stored, state, bound
	if state != nil {
		s.lastBound = state.Generation
	} else {
		s.saved = s.readJournal(c, stored)
	}
	if c.Damage != nil {
		s.setAsideDamage(c.Damage)
	}
	switch dir := s.Journal.dir; {
	case state != nil && s.servedEarlier.bound != 0: // The note shows that it is the latest.
	case c.Damage != nil:
		s.Doubts.Raise(fmt.Sprintf("%s is damaged: %v", dir.Path(c.Damage.Name), c.Damage.Cause), durable)
	case state != nil && !hasJournal && s.servedEarlier.void:
		s.Doubts.Raise(dir.Path(servedNote)+" is empty or damaged, so the state file may be an old one", durable)
	case s.saved == nil && errors.Is(stateErr, ErrBadState):
		s.Doubts.Raise(stateErr.Error(), durable)
	case state == nil && s.saved != nil && recorded.unsyncedBoot != 0 && recorded.unsyncedBoot != s.env.Boot:
		s.Doubts.Raise("the machine went down, and journal on does not keep the last decisions then", false)
	}
	s.Doubts.save()
	return nil
}

// StartTimeout returns how long a start may still wait for the storage after Load.
func (s *Store) StartTimeout() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if errors.Is(s.loadErr, context.DeadlineExceeded) {
		return 0
	}
	return Timeout
}

// MayHaveServed reports whether Load has found a sign of an earlier run, or could not read the storage.
func (s *Store) MayHaveServed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastBound != 0 || s.servedEarlier.void || s.loadErr != nil
}

// LastBound returns the greatest generation bound that Load has found, or 0.
func (s *Store) LastBound() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastBound
}

// readState returns nil and no error if there is no state file, or only one from before the bound.
func (s *Store) readState(ctx context.Context, bound uint64, replaces *journal.Contents) (*State, error) {
	log, at := s.env.Log(), s.place.Load()
	key := at.prefix + stateFile
	file, err := at.Load(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		if !errors.Is(err, fs.ErrPermission) {
			log.Error("cannot read the state file", zap.String("event", "state-not-read"), zap.Error(err))
		}
		return nil, fmt.Errorf("reading the state file: %w", err)
	}
	if generation, err := generationOf(file); err == nil && generation >= bound {
		replaces.Snapshot, replaces.Log = nil, nil
	}
	state, err := Decode(file)
	if err != nil {
		s.setAside(ctx, file, err)
		return nil, fmt.Errorf("%s is damaged: %w", key, err)
	}
	if state.Generation < bound {
		log.Warn("ignored an outdated state file", zap.String("event", "state-outdated"), zap.String("file", key),
			zap.Uint64("its_generation", state.Generation), zap.Uint64("last_generation", bound))
		return nil, nil
	}
	return state, nil
}

// setAside renames a state file that is damaged or from a later release.
func (s *Store) setAside(ctx context.Context, file []byte, reason error) {
	at := s.place.Load()
	key := at.prefix + stateFile
	aside := key + ".unreadable"
	err := at.Store(ctx, aside, file)
	if err == nil {
		err = at.Delete(ctx, key)
	}
	s.env.Log().Warn("set aside an unreadable state file", zap.String("event", "state-unreadable"),
		zap.String("file", key), zap.String("set_aside_as", aside), zap.Error(reason), zap.NamedError("setting_aside", err))
}

// readJournal returns the journal's state, unless the node has stored a later bound since. It notes
// invalid records as damage. It uses the shards, and leaves them empty.
func (s *Store) readJournal(c *journal.Contents, stored uint64) *State {
	if c.Snapshot == nil {
		return nil
	}
	defer s.shards.Clear()
	journaled, err := replay(s.shards, c)
	switch {
	case err != nil:
		c.Damage = journal.DamagedSnapshot(err)
		return nil
	case journaled.bounds.next < stored && c.Damage == nil: // Damage may have taken the record of that bound.
		s.env.Log().Warn("ignored an outdated journal", zap.String("event", "journal-outdated"), zap.Int("held", len(journaled.state.Held)),
			zap.Uint64("its_generation", journaled.bounds.next), zap.Uint64("last_generation", stored))
		return nil
	}
	return journaled.state
}

func (s *Store) setAsideDamage(damage *journal.Damage) {
	dir := s.Journal.dir
	aside, err := damage.SetAside(dir)
	s.env.Log().Error("a file of the journal is damaged", zap.String("event", "journal-damaged"),
		zap.String("file", dir.Path(damage.Name)), zap.String("set_aside_as", aside), zap.Bool("earlier_locks_kept", s.saved != nil),
		zap.Error(damage.Cause), zap.NamedError("setting_aside", err))
}
