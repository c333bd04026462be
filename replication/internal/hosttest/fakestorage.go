package hosttest

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
	"sync/atomic"
)

// FakeStorage is an in-memory Storage with fault injection.
type FakeStorage struct {
	mu     sync.Mutex
	files  map[string][]byte
	faults map[Operation]Fault
	// Hanging counts the operations that were made to hang.
	Hanging atomic.Int32
}

// Operation identifies a store, load or delete of one file.
type Operation struct{ Op, Key string }

// Fault is the way in which an operation fails.
type Fault string

const (
	Fails Fault = "fails"
	// Hangs lasts until the caller's context ends.
	Hangs Fault = "hangs"
)

var ErrBroken = errors.New("the storage is broken")

func NewFakeStorage() *FakeStorage {
	return &FakeStorage{files: make(map[string][]byte), faults: make(map[Operation]Fault)}
}

// Copy returns a storage with the same files and no faults.
func (s *FakeStorage) Copy() *FakeStorage {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := NewFakeStorage()
	c.files = maps.Clone(s.files)
	return c
}

func (s *FakeStorage) BreakAt(op, key string, f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[Operation{op, key}] = f
}

func (s *FakeStorage) Repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.faults)
}

// Put writes a file, ignoring faults.
func (s *FakeStorage) Put(key, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[key] = []byte(value)
}

// Get reads a file, ignoring faults. It returns "" if the file does not exist.
func (s *FakeStorage) Get(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.files[key])
}

func (s *FakeStorage) Has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.files[key]
	return ok
}

func (s *FakeStorage) enter(ctx context.Context, op, key string) error {
	s.mu.Lock()
	f := s.faults[Operation{op, key}]
	s.mu.Unlock()
	switch f {
	case Fails:
		return ErrBroken
	case Hangs:
		s.Hanging.Add(1)
		<-ctx.Done()
	}
	return ctx.Err()
}

func (s *FakeStorage) Store(ctx context.Context, key string, value []byte) error {
	if err := s.enter(ctx, "store", key); err != nil {
		return err
	}
	s.Put(key, string(value))
	return nil
}

func (s *FakeStorage) Load(ctx context.Context, key string) ([]byte, error) {
	if err := s.enter(ctx, "load", key); err != nil {
		return nil, err
	}
	if !s.Has(key) {
		return nil, fs.ErrNotExist
	}
	return []byte(s.Get(key)), nil
}

func (s *FakeStorage) Delete(ctx context.Context, key string) error {
	if err := s.enter(ctx, "delete", key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, key)
	return nil
}
