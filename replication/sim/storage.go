package sim

import (
	"context"
	"errors"
	"io/fs"
	"maps"
)

// storage is a host's disk. It outlives the host's processes.
type storage struct {
	values map[string][]byte
	backup map[string][]byte
	// broken makes every access fail.
	broken bool
}

var errBroken = errors.New("the storage is broken")

func newStorage() *storage { return &storage{values: map[string][]byte{}} }

// Store implements replication.Storage.
func (s *storage) Store(_ context.Context, key string, value []byte) error {
	if s.broken {
		return errBroken
	}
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
	delete(s.values, key)
	return nil
}

func (s *storage) takeBackup() { s.backup = maps.Clone(s.values) }

// restoreBackup reverts to the last backup, if there is one.
func (s *storage) restoreBackup() {
	if s.backup != nil {
		s.values = maps.Clone(s.backup)
	}
}

func (s *storage) wipe() { s.values = map[string][]byte{} }
