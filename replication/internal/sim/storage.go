package sim

import (
	"context"
	"errors"
	"io/fs"
	"maps"

	"github.com/caddylock/caddylock/test/memdisk"
)

// storage is a host's disk. It outlives the host's processes.
type storage struct {
	values map[string][]byte
	backup map[string][]byte
	// journal is the journal's directory. It suffers every fault that values do.
	journal, journalBackup *memdisk.Dir
	// broken makes every access fail.
	broken bool
	// lossy is set once the disk may have lost or missed a decision.
	lossy bool
	// tampered is set once it may have done so without a trace. reportedLoss is set once a node has
	// said that it is in doubt.
	tampered, reportedLoss bool
	// earlier holds the values before each write since the last power loss.
	earlier []map[string][]byte
}

var errBroken = errors.New("the storage is broken")

func newStorage() *storage {
	return &storage{values: map[string][]byte{}, journal: new(memdisk.Dir)}
}

// Store implements replication.Storage.
func (s *storage) Store(_ context.Context, key string, value []byte) error {
	if s.broken {
		return errBroken
	}
	s.earlier = append(s.earlier, maps.Clone(s.values))
	s.values[key] = append([]byte(nil), value...)
	return nil
}

// Load implements replication.Storage.
func (s *storage) Load(_ context.Context, key string) ([]byte, error) {
	if s.broken {
		return nil, errBroken
	}
	value, ok := s.values[key]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return append([]byte(nil), value...), nil
}

// Delete implements replication.Storage.
func (s *storage) Delete(_ context.Context, key string) error {
	if s.broken {
		return errBroken
	}
	s.earlier = append(s.earlier, maps.Clone(s.values))
	delete(s.values, key)
	return nil
}

func (s *storage) setBroken(broken bool) {
	s.broken, s.lossy = broken, s.lossy || broken
	s.tampered = s.tampered || broken && len(s.values) == 0 // The node could note nothing at all.
	if s.journal.FailAll(nil); broken {
		s.journal.FailAll(errBroken)
	}
}

func (s *storage) takeBackup() { s.backup, s.journalBackup = maps.Clone(s.values), s.journal.Clone() }

// restoreBackup reverts to the last backup, if there is one.
func (s *storage) restoreBackup() {
	if s.backup != nil {
		s.replace(maps.Clone(s.backup), s.journalBackup.Clone())
	}
}

func (s *storage) wipe() { s.replace(map[string][]byte{}, new(memdisk.Dir)) }

func (s *storage) replace(values map[string][]byte, journal *memdisk.Dir) {
	s.values, s.journal, s.lossy, s.tampered = values, journal, true, true
	s.setBroken(s.broken)
}

// losePower keeps a random part of the journal's writes that were not synced.
func (s *storage) losePower(r rng) {
	kept := pick(r, 0, 0.5, 0.9, 1)
	s.journal.LosePower(func() bool { return r.chance(kept) })
}
