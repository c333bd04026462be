// Package memdisk is a journal directory in memory, which can fail and lose power.
package memdisk

import (
	"bytes"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/caddylock/caddylock/replication/journal"
)

// sectorSize is the unit in which a power loss keeps or loses a write.
const sectorSize = journal.SectorSize

// Dir implements [journal.Dir]. The zero value is an empty directory. It is safe for concurrent use.
type Dir struct {
	mu    sync.Mutex
	files map[string]*file
	// failure is returned by writes, and by everything else if broken is set.
	failure error
	broken  bool
	full    bool
	syncs   int
	before  atomic.Pointer[func(op, name string)]
}

// file has the content that a reader sees, and the content that is on the disk.
type file struct {
	dir          *Dir
	name         string
	data, synced []byte
	// dirtyFrom and dirtyTo enclose the writes since the last sync.
	dirtyFrom, dirtyTo int
}

// Fill makes the disk full, or frees it again. A full disk lets no file grow, but overwrites existing bytes.
func (d *Dir) Fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// FailWrites makes all writes and syncs fail with err. nil repairs the directory.
func (d *Dir) FailWrites(err error) { d.fail(err, false) }

// FailAll makes every access fail with err. nil repairs the directory.
func (d *Dir) FailAll(err error) { d.fail(err, err != nil) }

func (d *Dir) fail(err error, broken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failure, d.broken = err, broken
}

// Before sets a function that runs before every operation, such as "write", "sync" or "rename". It may
// block, and may call Fork. nil removes it.
func (d *Dir) Before(f func(op, name string)) { d.before.Store(&f) }

// LosePower drops the writes that were not synced, except for the sectors that survives selects.
func (d *Dir) LosePower(survives func() bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		f := d.files[name]
		for at := 0; at < len(f.data); at += sectorSize {
			end := min(at+sectorSize, len(f.data))
			onDisk := f.synced[min(at, len(f.synced)):min(end, len(f.synced))]
			if !bytes.Equal(f.data[at:end], onDisk) && survives() {
				f.synced = writeAt(f.synced, f.data[at:end], at)
			}
		}
		f.data, f.dirtyFrom, f.dirtyTo = bytes.Clone(f.synced), 0, 0
	}
}

// Clone returns a working copy of the directory, in which all writes are on the disk.
func (d *Dir) Clone() *Dir {
	clone := new(Dir)
	for name, data := range d.Files() {
		clone.Put(name, data)
	}
	return clone
}

// Fork returns a working copy of the directory that can still lose the writes that were not synced.
func (d *Dir) Fork() *Dir {
	d.mu.Lock()
	defer d.mu.Unlock()
	fork := new(Dir)
	for name, f := range d.files {
		c := fork.create(name)
		c.data, c.synced, c.dirtyFrom, c.dirtyTo = bytes.Clone(f.data), bytes.Clone(f.synced), f.dirtyFrom, f.dirtyTo
	}
	return fork
}

// Files returns a copy of every file's content.
func (d *Dir) Files() map[string][]byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[string][]byte)
	for name, f := range d.files {
		all[name] = bytes.Clone(f.data)
	}
	return all
}

// Put sets a file's content, on the disk too.
func (d *Dir) Put(name string, data []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.create(name)
	f.data, f.synced, f.dirtyFrom, f.dirtyTo = bytes.Clone(data), bytes.Clone(data), 0, 0
}

// Syncs returns how often a file was synced.
func (d *Dir) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

func (d *Dir) create(name string) *file {
	if d.files == nil {
		d.files = make(map[string]*file)
	}
	if d.files[name] == nil {
		d.files[name] = &file{dir: d, name: name}
	}
	return d.files[name]
}

// do runs an operation under the mutex, unless a fault prevents it.
func (d *Dir) do(op, name string, writes bool, run func() error) error {
	if before := d.before.Load(); before != nil && *before != nil {
		(*before)(op, name)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.failure
	if err == nil || !writes && !d.broken {
		err = run()
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: name, Err: err}
	}
	return nil
}

// withFile is like do for an operation on an existing file.
func (d *Dir) withFile(op, name string, run func(*file)) error {
	return d.do(op, name, false, func() error {
		if d.files[name] == nil {
			return fs.ErrNotExist
		}
		run(d.files[name])
		return nil
	})
}

// Path implements [journal.Dir].
func (d *Dir) Path(name string) string { return name }

// Open implements [journal.Dir].
func (d *Dir) Open(name string) (opened journal.File, err error) {
	err = d.do("open", name, false, func() error {
		opened = d.create(name)
		return nil
	})
	return opened, err
}

// ReadFile implements [journal.Dir].
func (d *Dir) ReadFile(name string) (data []byte, err error) {
	err = d.withFile("read", name, func(f *file) { data = bytes.Clone(f.data) })
	return data, err
}

// Rename implements [journal.Dir].
func (d *Dir) Rename(from, to string) error {
	return d.withFile("rename", from, func(f *file) {
		delete(d.files, from)
		d.files[to] = f
	})
}

// Remove implements [journal.Dir].
func (d *Dir) Remove(name string) error {
	return d.withFile("remove", name, func(*file) { delete(d.files, name) })
}

func (f *file) WriteAt(data []byte, offset int64) (n int, err error) {
	err = f.dir.do("write", f.name, true, func() error {
		at := int(offset)
		if f.dir.full && at+len(data) > len(f.data) {
			return syscall.ENOSPC
		}
		if f.dirtyFrom == f.dirtyTo {
			f.dirtyFrom = at
		}
		f.data, n = writeAt(f.data, data, at), len(data)
		f.dirtyFrom, f.dirtyTo = min(f.dirtyFrom, at), max(f.dirtyTo, at+n)
		return nil
	})
	return n, err
}

func (f *file) Sync() error {
	return f.dir.do("sync", f.name, true, func() error {
		f.dir.syncs++
		f.synced = writeAt(f.synced, f.data[f.dirtyFrom:f.dirtyTo], f.dirtyFrom)
		f.dirtyFrom, f.dirtyTo = 0, 0
		return nil
	})
}

func (f *file) Truncate(size int64) error {
	return f.dir.do("truncate", f.name, false, func() error {
		end := min(int(size), len(f.data))
		f.data, f.synced = f.data[:end], f.synced[:min(end, len(f.synced))]
		f.dirtyFrom, f.dirtyTo = min(f.dirtyFrom, end), min(f.dirtyTo, end)
		return nil
	})
}

func (f *file) Size() (size int64, err error) {
	err = f.dir.do("stat", f.name, false, func() error {
		size = int64(len(f.data))
		return nil
	})
	return size, err
}

func (f *file) Close() error { return nil }

func writeAt(content, data []byte, at int) []byte {
	content = append(content, make([]byte, max(0, at+len(data)-len(content)))...)
	copy(content[at:], data)
	return content
}
