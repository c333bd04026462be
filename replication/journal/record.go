package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// headerSize is the size of a record without its payload.
const headerSize = 12

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewRecord reuses buf for a new record. The caller appends a payload of at least one byte and less
// than 4 GiB.
func NewRecord(buf []byte) []byte { return append(buf[:0], make([]byte, headerSize)...) }

// epoch identifies the records of one segment and one snapshot.
type epoch struct{ seed, number uint32 }

func (e epoch) next() epoch { return epoch{e.seed, e.number + 1} }

// salt is never 0, the content of preallocated space.
func (e epoch) salt() uint32 { return (e.seed+e.number*0x9e3779b9)<<1 | 1 }

// hasPassed reports whether a salt belongs to blank space, or to this journal up to this epoch.
func (e epoch) hasPassed(salt uint32) bool {
	// This undoes [epoch.salt], which keeps 31 bits. The product of its factor and inverse is 1.
	const inverse = 0x144cbc89
	number := ((salt>>1 - e.seed) * inverse) & (1<<31 - 1)
	return salt == 0 || number <= e.number
}

// frame fills in the header of a record.
func (e epoch) frame(record []byte) []byte {
	binary.LittleEndian.PutUint32(record, e.salt())
	binary.LittleEndian.PutUint32(record[4:], uint32(len(record)-headerSize))
	binary.LittleEndian.PutUint32(record[8:], checksum(record))
	return record
}

func checksum(record []byte) uint32 {
	return crc32.Update(crc32.Checksum(record[:8], castagnoli), castagnoli, record[headerSize:])
}

// payloadAt returns the payload of the record at the start of data, and reports whether it is valid.
func (e epoch) payloadAt(data []byte) (payload []byte, ok bool) {
	if len(data) < headerSize || binary.LittleEndian.Uint32(data) != e.salt() {
		return nil, false
	}
	size := headerSize + uint64(binary.LittleEndian.Uint32(data[4:]))
	if size > uint64(len(data)) || binary.LittleEndian.Uint32(data[8:]) != checksum(data[:size]) {
		return nil, false
	}
	return data[headerSize:size:size], true
}

// split returns the payloads up to a seal or an invalid record, and the bytes from there on.
func (e epoch) split(data []byte) (payloads [][]byte, sealed bool, rest []byte) {
	for {
		payload, ok := e.payloadAt(data)
		if len(payload) == 0 {
			return payloads, ok, data
		}
		payloads, data = append(payloads, payload), data[headerSize+len(payload):]
	}
}

// occursIn reports whether data has a valid record of this epoch at any offset.
func (e epoch) occursIn(data []byte) bool {
	salt := binary.LittleEndian.AppendUint32(nil, e.salt())
	for at := bytes.Index(data, salt); at >= 0; at = bytes.Index(data, salt) {
		if _, ok := e.payloadAt(data[at:]); ok {
			return true
		}
		data = data[at+1:]
	}
	return false
}
