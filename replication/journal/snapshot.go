package journal

import (
	"bufio"
	"encoding/binary"
	"io"
)

const (
	magicPrefix = "caddylock journal "
	magic       = magicPrefix + "2\n"
	magic1      = magicPrefix + "1\n"
)

// snapshotBuffer is how many bytes of small records share a write. A snapshot has a record for each shard,
// however few locks there are, and on some storage each write takes as long as a sync.
const snapshotBuffer = 256 << 10

// Snapshot is a snapshot that is being written. It may be used concurrently with its [Files], but
// there can be only one at a time. Only the Commit of a journal's first snapshot must not overlap
// with their use. End it with Commit or Abandon.
type Snapshot struct {
	dir   Dir
	epoch epoch
	file  File
	out   *bufio.Writer
	size  int64
	err   error
	// commit gives the finished file its name.
	commit func() error
}

// NewSnapshot begins the snapshot of the current epoch. It must reflect all records of earlier
// epochs. Errors are reported by Finish.
func (f *Files) NewSnapshot() *Snapshot {
	s := &Snapshot{dir: f.dir, epoch: f.epoch, commit: func() error { return f.dir.Rename(newSnapshotFile, snapshotFile) }}
	if f.segments[0].file == nil {
		s.commit = f.commitFirst
	}
	if s.file, s.err = f.dir.Open(newSnapshotFile); s.err == nil {
		s.err = s.file.Truncate(0)
	}
	s.begin()
	return s
}

// begin starts the content at the file's first byte, with the header.
func (s *Snapshot) begin() {
	s.out = bufio.NewWriterSize(io.NewOffsetWriter(s.file, 0), snapshotBuffer)
	s.write(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32([]byte(magic), s.epoch.seed), s.epoch.number))
}

// Add adds a record from [NewRecord]. The record may reach the file only at Finish.
func (s *Snapshot) Add(record []byte) { s.write(s.epoch.frame(record)) }

func (s *Snapshot) write(data []byte) {
	if s.err == nil {
		_, s.err = s.out.Write(data)
		s.size += int64(len(data))
	}
}

// Size returns the bytes added so far.
func (s *Snapshot) Size() int64 { return s.size }

// Finish waits until the content is on the disk. The previous snapshot is still the valid one.
func (s *Snapshot) Finish() error {
	s.Add(NewRecord(nil))
	if s.err == nil {
		s.err = s.out.Flush()
	}
	if s.err == nil {
		s.err = s.file.Sync()
	}
	return s.err
}

// Commit replaces the previous snapshot, after Finish. It abandons the snapshot if anything failed.
func (s *Snapshot) Commit() error {
	if s.err == nil {
		s.err = s.file.Close()
	}
	if s.err == nil {
		s.err = s.commit()
	}
	if s.err != nil {
		s.Abandon()
	}
	return s.err
}

// Abandon deletes the unfinished file.
func (s *Snapshot) Abandon() {
	if s.file != nil {
		_ = s.file.Close()
	}
	_ = s.dir.Remove(newSnapshotFile) // The next snapshot overwrites it anyway.
}
