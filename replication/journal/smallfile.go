package journal

import (
	"errors"
	"fmt"
	"io/fs"
)

// WriteFile replaces a file atomically, and returns once that is on the disk.
func WriteFile(dir Dir, name string, data []byte) error {
	unfinished := name + ".new"
	err := writeAndSync(dir, unfinished, data)
	if err == nil {
		err = dir.Rename(unfinished, name)
	}
	if err != nil {
		_ = dir.Remove(unfinished) // The next write overwrites it anyway.
	}
	return err
}

// Probe returns an error unless a file in the directory can be written and synced.
func Probe(dir Dir) error {
	const name = "probe"
	err := writeAndSync(dir, name, make([]byte, minGrowth))
	if removeErr := dir.Remove(name); err == nil {
		return removeErr
	}
	return err
}

func writeAndSync(dir Dir, name string, data []byte) error {
	file, err := dir.Open(name)
	if err != nil {
		return err
	}
	if err = file.Truncate(0); err == nil {
		_, err = file.WriteAt(data, 0)
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// ReadNote returns the value of a note, or nil if there is none. A note is a file that release 0.3 has left
// beside its journal. If it is damaged, the error matches [ErrChecksum].
func ReadNote(dir Dir, name string) ([]byte, error) {
	data, err := dir.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	value, valid := epoch{}.payloadAt(data)
	if err == nil && !valid {
		err = fmt.Errorf("%s is damaged: %w", dir.Path(name), ErrChecksum)
	}
	return value, err
}
