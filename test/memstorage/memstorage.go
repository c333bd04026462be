// Package memstorage is a node's storage in memory, with faults that a test can inject. Package
// memdisk is its counterpart for the journal.
//
// It uses the standard library only, because test/counts copies it into the trees of other commits.
package memstorage

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
)

// Storage implements replication.Storage. The zero value is empty and works. All methods may be
// called concurrently. Only Store, Load and Delete suffer faults.
type Storage struct {
	// IgnoresContext lets an operation succeed after its context has ended, as in Caddy's file storage.
	IgnoresContext bool
	// BeforeWrite, if set, runs before each Store or Delete that succeeds.
	BeforeWrite func()

	mu     sync.Mutex
	files  map[string]string
	faults map[Operation]Fault
	// repaired is closed by Repair. It is nil until an operation is stuck.
	repaired chan struct{}
	blocked  int
}

// Operation identifies an access to one file. Op is "store", "load" or "delete".
type Operation struct{ Op, Key string }

// Any stands for every operation or every key in [Storage.BreakAt].
const Any = "*"

// Fault is the way in which an operation fails.
type Fault string

const (
	// Fails returns [ErrBroken] at once.
	Fails Fault = "fails"
	// Hangs blocks until the caller's context ends.
	Hangs Fault = "hangs"
	// Stuck ignores the context, as a lost network mount does. It blocks until [Storage.Repair].
	Stuck Fault = "stuck"
)

// ErrBroken is the error of an operation that [Fails].
var ErrBroken = errors.New("the storage is broken")

// Store writes a file.
func (s *Storage) Store(ctx context.Context, key string, value []byte) error {
	if err := s.beginWrite(ctx, "store", key); err != nil {
		return err
	}
	s.Put(key, string(value))
	return nil
}

// Load reads a file, or returns [fs.ErrNotExist].
func (s *Storage) Load(ctx context.Context, key string) ([]byte, error) {
	if err := s.begin(ctx, "load", key); err != nil {
		return nil, err
	}
	value, exists := s.lookUp(key)
	if !exists {
		return nil, fs.ErrNotExist
	}
	return []byte(value), nil
}

// Delete removes a file, which need not exist.
func (s *Storage) Delete(ctx context.Context, key string) error {
	if err := s.beginWrite(ctx, "delete", key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, key)
	return nil
}

// Put writes a file.
func (s *Storage) Put(key, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = make(map[string]string)
	}
	s.files[key] = value
}

// Get reads a file. It returns "" if the file does not exist.
func (s *Storage) Get(key string) string {
	value, _ := s.lookUp(key)
	return value
}

// Has reports whether a file exists.
func (s *Storage) Has(key string) bool {
	_, exists := s.lookUp(key)
	return exists
}

func (s *Storage) lookUp(key string) (value string, exists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, exists = s.files[key]
	return value, exists
}

// Files returns a copy of all files, by key.
func (s *Storage) Files() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.files)
}

// SetFiles replaces all files with a copy of files.
func (s *Storage) SetFiles(files map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = maps.Clone(files)
}

// Copy returns a storage with the same files and no faults.
func (s *Storage) Copy() *Storage { return &Storage{files: s.Files()} }

// BreakAt gives an operation a fault until [Storage.Repair]. op and key may be [Any].
func (s *Storage) BreakAt(op, key string, f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.faults == nil {
		s.faults = make(map[Operation]Fault)
	}
	s.faults[Operation{op, key}] = f
}

// Repair removes all faults, and lets stuck operations continue.
func (s *Storage) Repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.faults)
	if s.repaired != nil {
		close(s.repaired)
		s.repaired = nil
	}
}

// Blocked returns how many operations have hung or been stuck so far.
func (s *Storage) Blocked() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.blocked
}

func (s *Storage) beginWrite(ctx context.Context, op, key string) error {
	err := s.begin(ctx, op, key)
	if err == nil && s.BeforeWrite != nil {
		s.BeforeWrite()
	}
	return err
}

// begin applies an operation's fault, and returns nil if the operation may go ahead.
func (s *Storage) begin(ctx context.Context, op, key string) error {
	fault, repaired := s.meetFault(op, key)
	switch fault {
	case Fails:
		return ErrBroken
	case Hangs:
		<-ctx.Done()
		return ctx.Err()
	case Stuck:
		<-repaired
	}
	if s.IgnoresContext {
		return nil
	}
	return ctx.Err()
}

// meetFault returns the most specific fault of an operation, and counts the operation if it will block.
func (s *Storage) meetFault(op, key string) (f Fault, repaired <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f = cmp.Or(s.faults[Operation{op, key}], s.faults[Operation{Any, key}], s.faults[Operation{op, Any}], s.faults[Operation{Any, Any}])
	if f == Hangs || f == Stuck {
		s.blocked++
	}
	if f == Stuck && s.repaired == nil {
		s.repaired = make(chan struct{})
	}
	return f, s.repaired
}
