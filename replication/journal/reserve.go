package journal

import "errors"

// reserveFile holds disk space for a last snapshot. Its content means nothing.
const reserveFile = "reserve"

// Reserve sets size bytes of the disk aside for [Files.NewLastSnapshot].
func Reserve(dir Dir, size int64) error {
	file, err := openWithSpace(dir, reserveFile, size)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(size), file.Close())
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
	s.writeHeader()
	return s
}

func exists(dir Dir, name string) bool {
	file, _, err := openReader(dir, name)
	return err == nil && file.Close() == nil
}
