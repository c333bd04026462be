package replication

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
	"sync/atomic"
)

// fakeStorage is an in-memory Storage with fault injection.
type fakeStorage struct {
	mu     sync.Mutex
	files  map[string][]byte
	faults map[operation]fault
	// hanging counts the operations that were made to hang.
	hanging atomic.Int32
}

// operation identifies a store, load or delete of one file.
type operation struct{ op, key string }

// fault is the way in which an operation fails.
type fault string

const (
	fails fault = "fails"
	// hangs lasts until the caller's context ends.
	hangs fault = "hangs"
)

var errBroken = errors.New("the storage is broken")

func newFakeStorage() *fakeStorage {
	return &fakeStorage{files: make(map[string][]byte), faults: make(map[operation]fault)}
}

// copy returns a storage with the same files and no faults.
func (s *fakeStorage) copy() *fakeStorage {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := newFakeStorage()
	c.files = maps.Clone(s.files)
	return c
}

func (s *fakeStorage) breakAt(op, key string, f fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[operation{op, key}] = f
}

func (s *fakeStorage) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.faults)
}

// put writes a file, ignoring faults.
func (s *fakeStorage) put(key, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[key] = []byte(value)
}

// get reads a file, ignoring faults. It returns "" if the file does not exist.
func (s *fakeStorage) get(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.files[key])
}

func (s *fakeStorage) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.files[key]
	return ok
}

func (s *fakeStorage) enter(ctx context.Context, op, key string) error {
	s.mu.Lock()
	f := s.faults[operation{op, key}]
	s.mu.Unlock()
	switch f {
	case fails:
		return errBroken
	case hangs:
		s.hanging.Add(1)
		<-ctx.Done()
	}
	return ctx.Err()
}

func (s *fakeStorage) Store(ctx context.Context, key string, value []byte) error {
	if err := s.enter(ctx, "store", key); err != nil {
		return err
	}
	s.put(key, string(value))
	return nil
}

func (s *fakeStorage) Load(ctx context.Context, key string) ([]byte, error) {
	if err := s.enter(ctx, "load", key); err != nil {
		return nil, err
	}
	if !s.has(key) {
		return nil, fs.ErrNotExist
	}
	return []byte(s.get(key)), nil
}

func (s *fakeStorage) Delete(ctx context.Context, key string) error {
	if err := s.enter(ctx, "delete", key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, key)
	return nil
}
