package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/journal"
)

// A running node writes only over its own files. For example, a node starts before its volume is mounted. Once the
// operator has mounted it, the node's empty journal must not replace the real one.
//
// So each start puts a random ID into the manifest. The node reads the manifest at its path each second, and looks at
// it before it opens, renames or removes any file. While that has another ID, the data there is foreign. The node then
// touches none of its data, and grants nothing unless it is private. It only leaves a note of its locks for the next
// start: see unsaved.go.

// ErrForeignData is the error of every access while other data has the place of the node's own.
var ErrForeignData = errors.New("other data has taken the place of this node's")

// owner decides whether the files at the node's path are its own.
type owner struct {
	path journal.OSDir
	// held is nil on systems that keep no descriptors.
	held *journal.HeldDir
	id   uint64
	// dirs is the result of statUpwards at the start.
	dirs []fs.FileInfo
	// onForeign is called just before foreign gets an error.
	onForeign func()
	// foreign is the recorder's field of that name.
	foreign *atomic.Pointer[error]

	mu sync.Mutex
	// inherited is the manifest from which the node has started, until one with id has replaced it. It counts only in
	// the directory of the start, because a later journal elsewhere can have the same manifest.
	inherited []byte
	// checked describes the manifest's file just before the last check that found id in it, or is nil.
	checked fs.FileInfo
}

// own returns dir as the node must use it. Only a write takes descriptors, so a start that fails leaves none.
func (r *Recorder) own(dir journal.Dir) journal.Dir {
	path, isReal := dir.(journal.OSDir)
	if !isReal {
		return dir
	}

	r.held = journal.Hold(path, manifestName)
	if r.held != nil {
		dir = r.held
	}
	r.owner = &owner{path: path, held: r.held, dirs: statUpwards(string(path)), onForeign: func() { r.noteUnsavedLocks() }, foreign: &r.foreign}
	r.owner.id = rand.Uint64() | 1                                  //nolint:gosec // the ID is no secret
	_, r.owner.inherited, _ = journal.ReadSlots(path, manifestName) // The start reads it again, and reports an error.
	return journal.Guard(dir, r.owner.checkIfChanged)
}

// Dir returns the node's directory for the quorum's log, or nil. It is valid after [Store.Open].
func (s *Store) Dir() journal.Dir { return s.Journal.dir }

// check reads the manifest at the path, and returns an error if the data there is foreign. o may be nil.
func (o *owner) check() error {
	if o == nil {
		return nil
	}

	o.mu.Lock() // Otherwise a slow check could undo the result of a later one.
	defer o.mu.Unlock()
	file, _ := os.Stat(o.path.Path(manifestName))
	o.checked = nil
	_, value, err := journal.ReadSlots(o.path, manifestName)
	isOtherFile := err != nil && o.held != nil && o.held.Locate() == journal.Gone
	if errors.Is(err, fs.ErrPermission) && o.isBehindOtherDir() {
		isOtherFile = true
	}
	found, _ := decodeManifest(value) // A manifest that makes no sense has no ID.

	switch {
	case err != nil && !isOtherFile:
		// The node's own file is damaged, or the process has no descriptor left. Neither is news about the path.
	case found.Writer == o.id:
		o.inherited, o.checked = nil, file
		o.foreign.Store(nil)
	case err == nil && (value == nil || (bytes.Equal(value, o.inherited) && !o.held.HasLeftPath())):
		o.foreign.Store(nil)
	case o.foreign.Load() == nil:
		o.onForeign()
		o.foreign.Store(new(fmt.Errorf("%w in %s", ErrForeignData, o.path)))
	}

	if err := o.foreign.Load(); err != nil {
		return *err
	}
	return nil
}

// releaseDir closes the held directory. If that has left the path, the inherited manifest no longer counts.
func (o *owner) releaseDir() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held.HasLeftPath() {
		o.inherited = nil
	}
	o.held.Release()
}

// checkIfChanged is like check, but it does not read a manifest again that looks unchanged. A takeover opens dozens
// of files while its clients wait.
func (o *owner) checkIfChanged() error {
	file, err := os.Stat(o.path.Path(manifestName))
	o.mu.Lock()
	unchanged := err == nil && o.checked != nil && os.SameFile(file, o.checked) && file.ModTime().Equal(o.checked.ModTime())
	o.mu.Unlock()
	if unchanged {
		return nil
	}
	return o.check()
}

// statUpwards describes a directory and all above it. It has nil for those that are missing or out of reach.
func statUpwards(dir string) []fs.FileInfo {
	info, _ := os.Stat(dir)
	if parent := filepath.Dir(dir); parent != dir {
		return append([]fs.FileInfo{info}, statUpwards(parent)...)
	}
	return []fs.FileInfo{info}
}

// isBehindOtherDir is for a manifest that the node may not read. It tells another user's volume from a change of
// permissions, by the last directory of the path that the node can see.
func (o *owner) isBehindOtherDir() bool {
	for i, info := range statUpwards(string(o.path)) {
		if info != nil && o.dirs[i] != nil {
			return !os.SameFile(info, o.dirs[i])
		}
	}
	return false
}

// HasForeignData reports whether other data has the place of the node's own. It does not block.
func (r *Recorder) HasForeignData() bool { return r.foreign.Load() != nil }

// CheckOwner returns an error if the node must not write any of its data now. It reads the disk.
func (s *Store) CheckOwner() error { return s.Journal.owner.check() }

// yieldToForeignData ends the journal, and keeps the note of the locks up to date. The caller holds maintainMu.
func (r *Recorder) yieldToForeignData(cause error) {
	log, directory := r.env.RepeatLog(), zap.String("directory", r.dir.Path(""))
	if r.isPrivate() {
		log.Error("other data has taken the place of this node's: it still limits requests, but saves no slots; restart it, and leave the folders lock and caddylock out of copies",
			zap.String("event", "data-replaced"), directory)
	} else {
		log.Error("other data has taken the place of this node's: it grants no locks and writes nothing; restart it to use that data",
			zap.String("event", "data-replaced"), directory)
	}
	r.OnChange()

	r.env.AwaitLock(&r.writeMu)
	if r.isOpen() {
		r.check(cause)
	}
	r.writeMu.Unlock()
	r.writeUnsavedNote()
}

// ownStorage refuses to write while the data is foreign. The storage is usually a part of that data.
type ownStorage struct {
	Storage
	check func() error
}

func (s ownStorage) Store(ctx context.Context, key string, value []byte) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.Storage.Store(ctx, key, value)
}

func (s ownStorage) Delete(ctx context.Context, key string) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.Storage.Delete(ctx, key)
}
