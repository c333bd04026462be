package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/journal"
)

// Found is what a start has read from the node's files.
type Found struct {
	// Journal may be the log of a quorum.
	Journal journal.Contents
	// Quorum is the ID of the quorum that the node belongs to, or 0.
	Quorum uint64

	manifest    manifest
	hasManifest bool
	// manifestDamage is set if the file exists, but yields no manifest.
	manifestDamage error
	// manifestLost reports whether the journal was written with a manifest that is gone, or replaced by an earlier one.
	manifestLost bool
	notes        notes
	// renamed reports whether the directory has only taken the place of one that was renamed under a running node.
	renamed bool
	// unsaved is nil unless a process has found these files in the place of its own.
	unsaved *unsavedLocks

	// bound is the one in the storage, or 0.
	bound uint64
	// state is the state file if its checksum matches, and stateGeneration its generation.
	state           []byte
	stateGeneration uint64
	// stateErr says why there is no state file, unless it is missing. storageErr includes that.
	stateErr, storageErr error
}

// Size returns the bytes of the records that have locks.
func (f *Found) Size() int {
	size := len(f.state)
	for _, record := range slices.Concat(f.Journal.Snapshot, f.Journal.Log) {
		size += len(record)
	}
	return size
}

// Open reads the node's files, and imports an earlier release's files. dir may be nil. Call it before the
// node starts. It returns an error if a file in dir cannot be read, or if access is denied, because the
// node would have to start without knowing its locks.
func (s *Store) Open(ctx context.Context, dir journal.Dir, budget journal.Budget) (*Found, error) {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	f := new(Found)
	if dir != nil {
		if err := s.readDir(f, dir, budget); err != nil {
			return nil, err
		}
	}
	if err := s.readStorage(ctx, f); err != nil {
		return nil, err
	}

	m := s.importFiles(f)
	if f.manifestDamage != nil {
		m.Locks = locksIncomplete // It may have said so.
	}
	if owner := s.Journal.owner; owner != nil {
		m.Writer = owner.id
	}
	if f.unsaved != nil {
		m.Floor = max(m.Floor, f.unsaved.Floor)
	}
	if f.state != nil && f.stateGeneration != m.StateFile {
		s.env.Log().Warn("ignored an outdated state file", zap.String("event", "state-outdated"), zap.String("file", s.stateKey()),
			zap.Uint64("its_generation", f.stateGeneration), zap.Uint64("last_generation", m.Floor))
		f.state = nil
	}

	if m.Quorum != m.EndedQuorum {
		f.Quorum = m.Quorum
	}

	s.manifest.reset(m)
	s.notes = f.notes
	s.hasUnsavedNote = f.unsaved != nil
	s.hasStateFile = f.stateGeneration != 0
	s.storageHung = errors.Is(f.storageErr, context.DeadlineExceeded)
	if !s.storageHung {
		s.readLastGrants(ctx)
	}
	s.Doubts.Apply(func(standing *copies.Standing) { standing.Restore(m.Doubt, m.Gap, m.Accepted) })
	return f, nil
}

func (s *Store) readDir(f *Found, dir journal.Dir, budget journal.Budget) error {
	r := s.Journal
	own := r.own(dir)
	slots, err := f.read(WithProgress(own, r.noteManifestProgress))
	if err == nil {
		f.unsaved, err = readUnsavedLocks(dir, s.env.Wall(), s.env.Options().MaxLease)
	}
	if err != nil {
		s.env.Log().Error("cannot read the journal: this node does not start; check the owner and permissions of its files",
			zap.String("event", "journal-not-read"), zap.Error(err))
		return fmt.Errorf("reading the journal: %w", err)
	}

	c := &f.Journal
	exists := c.Snapshot != nil || c.Damage != nil
	mustWrite := exists || s.env.Options().Journal != config.JournalOff
	if mustWrite {
		// A private node probes too. An overlay copies a directory at its first write, and only then does it look like a copy.
		if err := journal.Probe(dir); errors.Is(err, fs.ErrPermission) && !r.isPrivate() {
			return fmt.Errorf("writing the journal: %w", err)
		}
	}
	if c.Torn > 0 && c.Damage == nil {
		s.env.Log().Warn("discarded the journal's last record, which a crash had left incomplete", zap.String("event", "journal-torn"),
			zap.String("directory", dir.Path("")), zap.Int("bytes", c.Torn))
	}

	r.useDir(own, slots, budget, exists)
	return nil
}

// read reads all files of the directory, and returns the writer for its manifest.
func (f *Found) read(dir journal.Dir) (*journal.Slots, error) {
	slots, value, err := journal.ReadSlots(dir, manifestName)
	switch {
	case errors.Is(err, journal.ErrChecksum):
		f.manifestDamage = err
	case err != nil:
		return nil, err
	case value != nil:
		f.manifest, f.manifestDamage = decodeManifest(value)
		f.hasManifest = f.manifestDamage == nil
	}

	if !f.hasManifest {
		_, err := dir.ReadFile(renamedName)
		f.renamed = err == nil
	}

	f.notes, err = readNotes(dir)
	if err != nil {
		return nil, err
	}
	f.Journal, err = journal.Read(dir)
	return slots, err
}

// readStorage returns an error only if the storage denies access.
func (s *Store) readStorage(ctx context.Context, f *Found) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	bound, boundErr := s.readBound(ctx)
	f.bound = bound
	f.stateErr = s.readState(ctx, f)
	f.storageErr = errors.Join(boundErr, f.stateErr)
	if errors.Is(f.storageErr, fs.ErrPermission) {
		return f.storageErr
	}

	if boundErr != nil {
		s.env.Log().Warn("cannot read the stored generation: using the clock instead", zap.String("event", "generation-not-read"), zap.Error(boundErr))
	}
	return nil
}

func (s *Store) readState(ctx context.Context, f *Found) error {
	file, err := s.place.Load().Load(ctx, s.stateKey())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		if !errors.Is(err, fs.ErrPermission) {
			s.env.Log().Error("cannot read the state file", zap.String("event", "state-not-read"), zap.Error(err))
		}
		return fmt.Errorf("reading the state file: %w", err)
	}

	generation, err := generationOf(file)
	if err != nil {
		return s.setAside(ctx, file, err)
	}
	f.state, f.stateGeneration = file, generation
	return nil
}

// setAside copies a state file that is damaged or from a later release, and returns an error that says so. The file
// may be the only sign of a loss, so it stays until [Store.Start] has saved the manifest. If the copy fails, only
// the next state file replaces it.
func (s *Store) setAside(ctx context.Context, file []byte, reason error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	key := s.stateKey()
	aside := key + ".unreadable"
	err := s.place.Load().Store(ctx, aside, file)
	s.hasStateFile, s.hasCopiedState = false, err == nil

	s.env.Log().Warn("set aside an unreadable state file", zap.String("event", "state-unreadable"),
		zap.String("file", key), zap.String("set_aside_as", aside), zap.Error(reason), zap.NamedError("setting_aside", err))
	return fmt.Errorf("%s is damaged: %w", key, reason)
}

// StartTimeout returns how long a start may still wait for the storage after Open.
func (s *Store) StartTimeout() time.Duration {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	if s.storageHung {
		return 0
	}
	return Timeout
}
