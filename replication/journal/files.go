package journal

import (
	"errors"
	"io/fs"
	"math/rand/v2"
)

const (
	snapshotFile    = "snapshot"
	newSnapshotFile = "snapshot.new"
)

var segmentFiles = [2]string{"segment-0", "segment-1"}

// A segment grows by its own size, within these bounds. The new space is filled with zeros, so that
// a sync need not wait for the file system's metadata.
const (
	minGrowth = 4 << 10
	maxGrowth = 1 << 20
)

var zeros [maxGrowth]byte

// Files writes a journal. It is not safe for concurrent use. After an error, only Restart, Discard
// and Close may be called.
type Files struct {
	dir      Dir
	epoch    epoch
	segments [2]segment
	// offset is the end of the records in the current segment.
	offset int64
}

type segment struct {
	file File
	size int64
	// dirty reports whether the file was written since its last sync.
	dirty bool
}

// NewFiles returns a writer that has touched no file yet. Call Restart first.
func NewFiles(dir Dir) *Files { return &Files{dir: dir} }

// Restart begins a journal that does not continue the one in the directory. That one stays readable
// until the first Append or the first snapshot, so commit a snapshot or call Discard before Append.
func (f *Files) Restart() error {
	f.Close()
	f.epoch, f.offset = epoch{seed: rand.Uint32()}, 0
	for i, name := range segmentFiles {
		file, err := f.dir.Open(name)
		if err != nil {
			return err
		}
		f.segments[i].file = file
		if f.segments[i].size, err = file.Size(); err != nil {
			return err
		}
	}
	return nil
}

// Append writes a record from [NewRecord]. It then outlives the process, but not yet the machine.
func (f *Files) Append(record []byte) error {
	s, end := &f.segments[f.epoch.number%2], f.offset+int64(len(record))
	s.dirty = true
	if _, err := s.file.WriteAt(f.epoch.frame(record), f.offset); err != nil {
		return err
	}
	if f.offset = end; end <= s.size {
		return nil
	}
	n, err := s.file.WriteAt(zeros[:min(max(end, minGrowth), maxGrowth)], end)
	s.size = end + int64(n)
	return err
}

// Sync returns once all records are on the disk.
func (f *Files) Sync() error {
	for i := range f.segments {
		if s := &f.segments[i]; s.dirty {
			if err := s.file.Sync(); err != nil {
				return err
			}
			s.dirty = false
		}
	}
	return nil
}

// Rotate begins the next epoch. The snapshot of the current one must be committed.
func (f *Files) Rotate() error {
	if err := f.Append(NewRecord(nil)); err != nil {
		return err
	}
	f.epoch, f.offset = f.epoch.next(), 0
	return nil
}

// Trim shrinks each segment to at most limit bytes, but keeps the records of the current epoch. Its
// snapshot must be committed.
func (f *Files) Trim(limit int64) error {
	for i := range f.segments {
		s, keep := &f.segments[i], limit
		if uint32(i) == f.epoch.number%2 {
			keep = max(limit, f.offset)
		}
		if s.size > keep {
			if err := s.file.Truncate(keep); err != nil {
				return err
			}
			s.size = keep
		}
	}
	return nil
}

// Appended returns the bytes of the current epoch's records.
func (f *Files) Appended() int64 { return f.offset }

// Size returns the bytes that both segments take on the disk.
func (f *Files) Size() int64 { return f.segments[0].size + f.segments[1].size }

// Discard voids the journal, and frees its space as far as it can.
func (f *Files) Discard() error {
	f.Close()
	if err := f.dir.Remove(snapshotFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range append(segmentFiles[:], newSnapshotFile) {
		_ = f.dir.Remove(name) // Without a snapshot they mean nothing.
	}
	return nil
}

// Close closes the files without syncing them.
func (f *Files) Close() {
	for i, s := range f.segments {
		if s.file != nil {
			_ = s.file.Close() // Sync reports the errors that matter.
		}
		f.segments[i] = segment{}
	}
}
