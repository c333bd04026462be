package journal

import (
	"errors"
	"runtime"
	"syscall"
)

// reserveFile holds disk space for a last snapshot. Its content means nothing.
const reserveFile = "reserve"

// Reserve sets between least and most bytes of the disk aside for [Files.NewLastSnapshot], and returns
// their number.
func Reserve(dir Dir, least, most int64) (size int64, err error) {
	file, err := openWithSpace(dir, reserveFile, least)
	if err != nil {
		return 0, err
	}

	size, err = file.Size()
	if err == nil && size > most {
		size, err = least, file.Truncate(least)
	}
	return size, errors.Join(err, file.Close())
}

// IsFull reports whether an error says that the disk, or the user's quota on it, is full.
func IsFull(err error) bool {
	const diskFullOnWindows = syscall.Errno(112)
	if runtime.GOOS == "windows" && errors.Is(err, diskFullOnWindows) {
		return true
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Reserved returns the size of a last snapshot that needs no free space.
func Reserved(dir Dir) int64 {
	size := sizeOf(dir, reserveFile)
	if exists(dir, firstSnapshotFile) {
		size = max(size, sizeOf(dir, firstSnapshotFile))
	}
	return size
}

// sizeOf returns 0 for a file that cannot be opened.
func sizeOf(dir Dir, name string) int64 {
	file, err := dir.Open(name)
	if err != nil {
		return 0
	}
	defer func() { _ = file.Close() }()
	size, _ := file.Size()
	return size
}

// openWithSpace opens a file, and extends it to at least size bytes.
func openWithSpace(dir Dir, name string, size int64) (File, error) {
	file, err := dir.Open(name)
	if err != nil {
		return nil, err
	}

	end, err := file.Size()
	for ; err == nil && end < size; end += blankPiece {
		_, err = file.WriteAt(blanks()[:min(size-end, blankPiece)], end)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// NewLastSnapshot begins a snapshot of at most size bytes that replaces the whole journal. No record can
// follow it. It needs no free space if it fits into the reserve.
//
// If the disk has been full since the previous such snapshot, that one still has the reserve's space, and
// is overwritten. A crash during that write leaves a damaged journal.
func (f *Files) NewLastSnapshot(size int64) *Snapshot {
	f.Restart()
	s := &Snapshot{dir: f.dir, epoch: f.epoch}
	s.file, s.err = openWithSpace(f.dir, reserveFile, size)
	s.commit = func() error { return f.dir.Rename(reserveFile, firstSnapshotFile) }

	if s.err != nil && exists(f.dir, firstSnapshotFile) {
		s.file, s.err = openWithSpace(f.dir, firstSnapshotFile, size)
		s.commit = func() error { return nil }
	}
	s.begin()
	return s
}

func exists(dir Dir, name string) bool {
	file, _, err := openReader(dir, name)
	return err == nil && file.Close() == nil
}
