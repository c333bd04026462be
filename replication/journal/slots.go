package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
)

const (
	// slotSize is a multiple of the block size of file systems, so that the slots share no block.
	slotSize = 16 << 10
	// sequenceSize is the size of the number before a value, which grows with every write.
	sequenceSize = 8
)

// Slots is a file that keeps one small value twice. Its space is allocated once, so a full disk can
// still take a new value. A write fills one slot after the other. A power loss therefore leaves the old
// or the new value, and damage to one slot never brings an earlier value back.
//
// It is not safe for concurrent use.
type Slots struct {
	dir      Dir
	name     string
	sequence uint64
	// allocated reports whether the file has its full size.
	allocated bool
	// intact is a slot that has the latest value. The next write begins with the other one.
	intact int
}

// ReadSlots returns a writer for the file, and its value, which is nil if the file is missing. If both
// slots are damaged, the error matches [ErrChecksum], and the writer can still be used.
func ReadSlots(dir Dir, name string) (s *Slots, value []byte, err error) {
	s = &Slots{dir: dir, name: name}
	file, err := dir.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}

	s.allocated = len(file) == 2*slotSize
	for slot := range 2 {
		payload, _ := epoch{}.payloadAt(file[min(slot*slotSize, len(file)):])
		if len(payload) > sequenceSize && binary.LittleEndian.Uint64(payload) > s.sequence {
			s.sequence = binary.LittleEndian.Uint64(payload)
			s.intact = slot
			value = payload[sequenceSize:]
		}
	}
	if value == nil {
		return s, nil, ErrChecksum
	}
	return s, value, nil
}

// Exists reports whether the file was found whole, or has been created since.
func (s *Slots) Exists() bool { return s.allocated }

// Recreate makes the next Write create the file, because it is gone or has been replaced.
func (s *Slots) Recreate() { s.allocated = false }

// Write replaces the value, and returns once both slots are on the disk. value must not be empty.
func (s *Slots) Write(value []byte) error {
	s.sequence++
	record := binary.LittleEndian.AppendUint64(NewRecord(nil), s.sequence)
	record = epoch{}.frame(append(record, value...))
	if len(record) > slotSize {
		return fmt.Errorf("writing %s: %d bytes do not fit into a slot of %d", s.dir.Path(s.name), len(record), slotSize)
	}
	if !s.allocated {
		return s.create(record)
	}

	file, err := s.dir.Open(s.name)
	if err != nil {
		return err
	}
	return errors.Join(s.overwrite(file, record), file.Close())
}

func (s *Slots) create(record []byte) error {
	content := make([]byte, 2*slotSize)
	copy(content, record)
	copy(content[slotSize:], record)

	err := WriteFile(s.dir, s.name, content)
	s.allocated = err == nil
	return err
}

func (s *Slots) overwrite(file File, record []byte) error {
	for range 2 {
		slot := 1 - s.intact
		if _, err := file.WriteAt(record, int64(slot)*slotSize); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		s.intact = slot
	}
	return nil
}
