package lockcore

import (
	"encoding/binary"
	"slices"
	"unsafe"
)

// longKeys points to the first byte of each long key of a page. The key's length and capacity are in
// its lock, in place of an inline key. Slices would cost 16 bytes more, a tenth of such a lock.
type longKeys [perPage]*byte

// maxSpareKeys is how many buffers of long keys a slab keeps, so that locking and releasing such keys
// does not allocate.
const maxSpareKeys = 16

// longKey returns the buffer that setLongKey has filled.
func (s *slab) longKey(l *lock) []byte {
	length, capacity := binary.LittleEndian.Uint32(l.inline[:]), binary.LittleEndian.Uint32(l.inline[4:])
	return unsafe.Slice(s.pageOf(l).long[l.slot()], capacity)[:length] //nolint:gosec // the buffer's own capacity
}

func (s *slab) setLongKey(l *lock, key []byte) {
	p := s.pageOf(l)
	if p.long == nil {
		p.long = new(longKeys)
		s.bytes += longBytes
	}
	buf := append(s.spareKey(len(key)), key...)
	p.long[l.slot()], l.size = &buf[0], maxInlineKey+1
	binary.LittleEndian.PutUint32(l.inline[:], uint32(len(buf)))  //nolint:gosec // no key has 4 GiB
	binary.LittleEndian.PutUint32(l.inline[4:], uint32(cap(buf))) //nolint:gosec // see above
	s.bytes += cap(buf)
}

func (s *slab) freeLongKey(l *lock) {
	buf := s.longKey(l)
	s.pageOf(l).long[l.slot()] = nil
	s.bytes -= cap(buf)
	if len(s.spareKeys) == maxSpareKeys {
		s.spareKeys = slices.Delete(s.spareKeys, 0, 1)
	}
	s.spareKeys = append(s.spareKeys, buf[:0])
}

// spareKey returns an empty buffer that is about as large as the allocator's would be, or nil.
func (s *slab) spareKey(length int) []byte {
	const smallestStep = 16
	for i, buf := range slices.Backward(s.spareKeys) {
		if length <= cap(buf) && cap(buf) < roundedUp(length)+smallestStep {
			s.spareKeys = slices.Delete(s.spareKeys, i, i+1)
			return buf
		}
	}
	return nil
}
