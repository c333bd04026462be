package oplog

import (
	"sync"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// chunkSize is how much of the log is kept or given up at a time, unless that
	// is more than what is kept at all. It is more than the longest entry.
	chunkSize = 64 << 10
	// DefaultTail is how many bytes of the log are kept, so that a standby whose
	// link broke, or one that is promoted, need not fetch everything anew.
	DefaultTail = 16 << 20
)

// Log holds the entries of one generation, as far back as they are kept. All
// methods may be called concurrently; none blocks for longer than a copy takes.
type Log struct {
	// Tail is how many bytes are kept at most, about; 0 is DefaultTail. It must
	// not change while the log is in use.
	Tail int

	mu         sync.Mutex
	generation uint64
	// last is the number of the last entry, dropped that of the last entry that
	// is not kept any more.
	last, dropped uint64
	chunks        []*chunk
	bytes         int
	// off: nothing is kept, nobody could read it.
	off bool
}

// chunk is a run of entries.
type chunk struct {
	// before is the number of the entry before the first one.
	before uint64
	count  uint64
	buf    []byte
}

// Reset begins the log of a generation, after the entry of this number.
func (l *Log) Reset(generation, number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.generation, l.last = generation, number
	l.drop()
}

func (l *Log) drop() {
	l.dropped = l.last
	l.chunks, l.bytes = nil, 0
}

// Keep says whether anybody may ever read the log. One that is not kept counts
// its entries and nothing more.
func (l *Log) Keep(keep bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.off = !keep
	if l.off {
		l.drop()
	}
}

// Append adds an entry and returns its number.
func (l *Log) Append(e *Entry) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.append(e)
	return l.last
}

// Record adds what was decided, as far as a standby has to know of it. It returns the
// number of the last entry there is then, and whether anything was added.
func (l *Log) Record(effects []lockcore.Effect) (last uint64, added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.last
	var e Entry
	for i := range effects {
		if EntryOf(&effects[i], &e) {
			l.append(&e)
		}
	}
	return l.last, l.last != before
}

func (l *Log) append(e *Entry) {
	l.last++
	if l.off {
		l.dropped = l.last
		return
	}
	c := l.room()
	size := len(c.buf)
	c.buf = AppendEntry(c.buf, e)
	l.added(c, len(c.buf)-size)
}

// AppendRaw adds an entry that is encoded already.
func (l *Log) AppendRaw(entry []byte) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	if l.off {
		l.dropped = l.last
		return l.last
	}
	c := l.room()
	c.buf = append(c.buf, entry...)
	l.added(c, len(entry))
	return l.last
}

// maxEntry is more than the length of the longest entry.
const maxEntry = 4 << 10

// room returns the chunk to append to. Buffers grow to the size of a chunk, and
// never move once somebody may have read from them: they are only appended to.
func (l *Log) room() *chunk {
	limit := l.Tail
	if limit == 0 {
		limit = DefaultTail
	}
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

func (l *Log) added(c *chunk, size int) {
	c.count++
	l.bytes += size
}

// End returns the generation and the number of the last entry.
func (l *Log) End() (generation, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.generation, l.last
}

// Last returns the number of the last entry.
func (l *Log) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Has reports whether all entries after number are kept.
func (l *Log) Has(generation, number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return generation == l.generation && number >= l.dropped && number <= l.last
}

// Reader is a place in a log. It belongs to one goroutine.
type Reader struct {
	// Generation is that of the log, Number that of the last entry read.
	Generation, Index uint64
	// chunk and offset are where the next one is, if chunk is still kept.
	chunk  *chunk
	offset int
}

// Read appends entries that follow, about max bytes of them, and returns how many
// there are. ok is false if they are not kept any more: the reader has fallen
// behind, or the log was begun anew.
func (l *Log) Read(r *Reader, buf []byte, max int) (out []byte, count uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Generation != l.generation || r.Index < l.dropped || r.Index > l.last {
		return buf, 0, false
	}
	for room := max; room > 0 && r.Index < l.last; {
		if !l.find(r) {
			return buf, count, false
		}
		rest := r.chunk.buf[r.offset:]
		taken, entries := len(rest), r.chunk.before+r.chunk.count-r.Index
		if taken > room {
			taken, entries = take(rest, room)
		}
		buf = append(buf, rest[:taken]...)
		r.offset += taken
		r.Index += entries
		count += entries
		room -= taken
	}
	return buf, count, true
}

// take returns how many bytes whole entries have, as many as fit, at least one.
func take(buf []byte, room int) (taken int, entries uint64) {
	for taken < len(buf) {
		next := SkipEntry(buf[taken:])
		if entries > 0 && taken+next > room {
			break
		}
		taken += next
		entries++
	}
	return taken, entries
}

// find sets where the entry after r.Number is.
func (l *Log) find(r *Reader) bool {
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
