package oplog

import (
	"cmp"
	"sync"
)

const (
	// chunkSize is the unit in which the log grows and is trimmed, unless Log.Tail is smaller. It
	// must exceed maxEntry.
	chunkSize = 64 << 10
	// DefaultTail is how many bytes the log retains. Within that distance a node can catch up
	// without snapshots, after a broken link or before its promotion.
	DefaultTail = 16 << 20
)

// Log holds the latest entries of one generation. It is safe for concurrent use, and no method
// blocks for longer than it takes to copy its data.
type Log struct {
	// Tail is roughly how many bytes the log retains. Zero means DefaultTail. It must not change
	// while the log is in use.
	Tail int

	mu         sync.Mutex
	generation uint64
	// The log retains the entries after index dropped, up to and including index last.
	last, dropped uint64
	chunks        []*chunk
	bytes         int
	// discard reports whether entries are only counted, because the log has no readers.
	discard bool
}

// A chunk holds consecutive encoded entries.
type chunk struct {
	// before is the index that precedes the chunk's first entry.
	before uint64
	count  uint64
	buf    []byte
}

// Reset empties the log and starts a generation. The next entry gets index+1.
func (l *Log) Reset(generation, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.generation, l.last = generation, index
	l.drop()
}

func (l *Log) drop() {
	l.dropped = l.last
	l.chunks, l.bytes = nil, 0
}

// Keep sets whether the log retains entries. If not, it only counts them.
func (l *Log) Keep(keep bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.discard = !keep
	if l.discard {
		l.drop()
	}
}

// AppendRaw adds any number of encoded entries, and returns the last index of the log.
func (l *Log) AppendRaw(entries []byte) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for size := SkipEntry(entries); size > 0; size = SkipEntry(entries) {
		if l.last++; l.discard {
			l.dropped = l.last
		} else {
			c := l.writableChunk()
			c.buf = append(c.buf, entries[:size]...)
			c.count++
			l.bytes += size
		}
		entries = entries[size:]
	}
	return l.last
}

// maxEntry is an upper bound on the length of an encoded entry.
const maxEntry = 4 << 10

// writableChunk returns a chunk with space for one more entry, so that appending never reallocates.
// When it adds a chunk it trims the log to Tail and reuses a dropped buffer.
func (l *Log) writableChunk() *chunk {
	limit := cmp.Or(l.Tail, DefaultTail)
	size := min(chunkSize, maxEntry+limit)
	if n := len(l.chunks); n > 0 && len(l.chunks[n-1].buf)+maxEntry <= size {
		return l.chunks[n-1]
	}
	var buf []byte
	for len(l.chunks) > 1 && l.bytes > limit {
		oldest := l.chunks[0]
		l.chunks = l.chunks[1:]
		l.bytes -= len(oldest.buf)
		l.dropped = oldest.before + oldest.count
		buf = oldest.buf[:0]
	}
	if buf == nil {
		buf = make([]byte, 0, size)
	}
	c := &chunk{before: l.last - 1, buf: buf}
	l.chunks = append(l.chunks, c)
	return c
}

// End returns the generation and the last index.
func (l *Log) End() (generation, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.generation, l.last
}

// Last returns the last index.
func (l *Log) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Has reports whether the log retains all of the generation's entries after index.
func (l *Log) Has(generation, index uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return generation == l.generation && index >= l.dropped && index <= l.last
}

// Reader is a cursor in a log. It is not safe for concurrent use.
type Reader struct {
	// Generation and Index identify the last entry read.
	Generation, Index uint64
	// chunk and offset cache the location of the next entry.
	chunk  *chunk
	offset int
}

// Read appends about limit bytes of the next entries to buf and returns their count. ok is false if
// the entries are gone, because the reader fell behind or the log was reset.
func (l *Log) Read(r *Reader, buf []byte, limit int) (out []byte, count uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Generation != l.generation || r.Index < l.dropped || r.Index > l.last {
		return buf, 0, false
	}
	for space := limit; space > 0 && r.Index < l.last; {
		if !l.seek(r) {
			return buf, count, false
		}
		rest := r.chunk.buf[r.offset:]
		taken, entries := len(rest), r.chunk.before+r.chunk.count-r.Index
		if taken > space {
			taken, entries = fitEntries(rest, space)
		}
		buf = append(buf, rest[:taken]...)
		r.offset += taken
		r.Index += entries
		count += entries
		space -= taken
	}
	return buf, count, true
}

// fitEntries returns the size and count of the leading entries that fit in space bytes. It always
// includes the first entry.
func fitEntries(buf []byte, space int) (taken int, entries uint64) {
	for taken < len(buf) {
		next := SkipEntry(buf[taken:])
		if entries > 0 && taken+next > space {
			break
		}
		taken += next
		entries++
	}
	return taken, entries
}

// seek points r at the entry after r.Index, and reports whether the log has that entry.
func (l *Log) seek(r *Reader) bool {
	if r.chunk != nil && r.Index < r.chunk.before+r.chunk.count && r.Index >= r.chunk.before {
		return true
	}
	for _, c := range l.chunks {
		if r.Index >= c.before && r.Index < c.before+c.count {
			r.chunk, r.offset = c, 0
			for n := c.before; n < r.Index; n++ {
				r.offset += SkipEntry(c.buf[r.offset:])
			}
			return true
		}
	}
	return false
}
