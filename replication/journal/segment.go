package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"
)

var segmentFiles = [2]string{"segment-0", "segment-1"}

const (
	// SectorSize is the unit that a disk must write whole or not at all.
	SectorSize = 512

	sectorHead     = 10
	sectorCapacity = SectorSize - sectorHead - crc32.Size

	// A segment grows by its own size, within these bounds. The new space is filled ahead of the
	// records, so that their syncs need not wait for the file system's metadata.
	minGrowth = 4 << 10
	maxGrowth = 1 << 20
	// blankPiece is how much of that space one write fills. Linux caches a file in units as large as the
	// writes that created them, and a small write into a unit of 1 MiB takes a third longer.
	blankPiece = 64 << 10
)

var blanks = sync.OnceValue(func() []byte { return bytes.Repeat(sector{}.appendTo(nil), blankPiece/SectorSize) })

// sector is the content of one sector. A blank one has the salt 0.
type sector struct {
	salt, record uint32
	data         []byte
}

func (s sector) appendTo(buf []byte) []byte {
	start := len(buf)
	buf = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(buf, s.salt), s.record)
	buf = append(binary.LittleEndian.AppendUint16(buf, uint16(len(s.data))), s.data...)
	buf = append(buf, make([]byte, sectorCapacity-len(s.data))...)
	return binary.LittleEndian.AppendUint32(buf, crc32.Checksum(buf[start:], castagnoli))
}

// parseSector reads the sector at the start of file. With an error it returns the bytes where the
// records would be, because those have checksums of their own.
func parseSector(file []byte) (sector, error) {
	const sumAt = SectorSize - crc32.Size
	if len(file) < SectorSize {
		return sector{data: file[min(len(file), sectorHead):]}, ErrTruncated
	}
	used := int(binary.LittleEndian.Uint16(file[8:]))
	if used > sectorCapacity || binary.LittleEndian.Uint32(file[sumAt:]) != crc32.Checksum(file[:sumAt], castagnoli) {
		return sector{data: file[sectorHead:sumAt]}, ErrChecksum
	}
	return sector{binary.LittleEndian.Uint32(file), binary.LittleEndian.Uint32(file[4:]), file[sectorHead:][:used]}, nil
}

// segment is the file of a segment. Its size is a number of valid sectors.
type segment struct {
	file File
	size int64
	// writes counts the writes to the file, and synced those that are on the disk. A [PendingSync] changes
	// synced beside the writer.
	writes uint64
	synced *atomic.Uint64
}

func (s *segment) isDirty() bool { return s.writes != 0 && s.synced.Load() < s.writes }

// PendingSync puts the records that a segment had at some moment on the disk.
type PendingSync struct{ segment segment }

// Run waits for the disk. The [Files] may be used meanwhile. It can fail because they were closed.
func (p PendingSync) Run() error { return p.segment.sync() }

// create empties the file, fills its start with blank sectors, and waits for the disk.
func (s *segment) create(dir Dir, name string) (err error) {
	if s.file, err = dir.Open(name); err != nil {
		return err
	}
	s.synced = new(atomic.Uint64)
	if err := errors.Join(s.file.Truncate(0), s.grow(0)); err != nil {
		return err
	}
	return s.sync()
}

// grow adds blank sectors until the file extends beyond the offset.
func (s *segment) grow(offset int64) error {
	end := s.size
	for end <= offset {
		end += min(max(end, minGrowth), maxGrowth)
	}
	for s.size < end {
		piece := blanks()[:min(end-s.size, blankPiece)]
		if err := s.write(piece, s.size); err != nil {
			return err
		}
		s.size += int64(len(piece))
	}
	return nil
}

func (s *segment) write(sectors []byte, offset int64) error {
	s.writes++
	_, err := s.file.WriteAt(sectors, offset)
	return err
}

func (s *segment) sync() error {
	if !s.isDirty() {
		return nil
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	s.synced.Store(s.writes) // If that undoes the note of a later sync, it only costs another one.
	return nil
}

// segmentLog is what a segment has of one epoch.
type segmentLog struct {
	payloads [][]byte
	sealed   bool
	// torn is the size of the parts of a record after them.
	torn   int
	damage error
	// invalidAt is the offset of the invalid or missing sector that is the damage, or 0.
	invalidAt int64
}

func (l *segmentLog) isEmpty() bool { return len(l.payloads) == 0 && l.torn == 0 && !l.sealed }

// readSectors reads a segment. It overwrites file with the records.
func (e epoch) readSectors(file []byte) (l segmentLog) {
	records, rest := file[:0], file
	for full := true; full; rest = rest[min(len(rest), SectorSize):] {
		s, err := parseSector(rest)
		if err == nil && s.salt != e.salt() {
			if e.hasPassed(s.salt) {
				break
			}
			s, err = sector{}, ErrOverwritten
		}
		l.damage = err
		if l.damage != nil {
			l.invalidAt = int64(len(file) - len(rest))
		}
		records, full = append(records, s.data...), l.damage == nil && len(s.data) == sectorCapacity
	}
	if l.payloads, l.sealed, records = e.split(records); l.sealed {
		l.damage = nil
	}
	if l.sealed || l.damage != nil {
		return l
	}
	for l.torn = len(records); len(rest) >= SectorSize; rest = rest[SectorSize:] {
		if s, err := parseSector(rest); err == nil && s.salt == e.salt() {
			if l.torn += len(s.data); s.record != uint32(len(l.payloads)+1) {
				l.damage = ErrGap
			}
		}
	}
	return l
}

// readVersion1 reads a segment that consists of records alone.
func (e epoch) readVersion1(file []byte) (l segmentLog) {
	l.payloads, l.sealed, file = e.split(file)
	switch {
	case l.sealed:
	case e.occursIn(file):
		l.damage = ErrChecksum
	case len(file) >= headerSize && binary.LittleEndian.Uint32(file) == e.salt():
		l.torn = int(min(int64(len(file)), headerSize+int64(binary.LittleEndian.Uint32(file[4:]))))
	}
	return l
}
