package journal

import "errors"

// A note is a small file beside the journal, with one record. It outlives [Files.Discard].

// WriteNote replaces a note, and returns once it is on the disk. value must not be empty.
func WriteNote(dir Dir, name string, value []byte) error {
	unfinished := name + ".new"
	file, err := dir.Open(unfinished)
	if err != nil {
		return err
	}
	record := epoch{}.frame(append(NewRecord(nil), value...))
	if _, err = file.WriteAt(record, 0); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	return dir.Rename(unfinished, name)
}

// ReadNote returns the value of a note, or nil if it is missing, unreadable or damaged. So a note
// may hold only what is safe to forget.
func ReadNote(dir Dir, name string) []byte {
	data, _ := dir.ReadFile(name)
	value, _ := epoch{}.payloadAt(data)
	return value
}
