package logship

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

const (
	// ChunkSize is the size at which a frame of records or entries is complete. It is small, because only a
	// whole frame shows that its sender is alive, so each must cross a slow link within the failure timeout.
	ChunkSize = 4 << 10
	// maxRecordSize exceeds the size of any record.
	maxRecordSize = 4 << 10
)

// Chunks is a queue of frame payloads. It reuses their buffers, so that copying a million locks
// leaves little garbage.
type Chunks struct{ unsent, free [][]byte }

// Buffer returns an empty buffer for a chunk.
func (c *Chunks) Buffer() []byte {
	last := len(c.free) - 1
	if last < 0 {
		return make([]byte, 0, ChunkSize+maxRecordSize)
	}
	buf := c.free[last]
	c.free = c.free[:last]
	return buf[:0]
}

// Push adds a chunk.
func (c *Chunks) Push(chunk []byte) { c.unsent = append(c.unsent, chunk) }

// Pop removes the first chunk. It is valid until the next call of Buffer.
func (c *Chunks) Pop() []byte {
	chunk := c.unsent[0]
	c.unsent, c.free = c.unsent[1:], append(c.free, chunk)
	return chunk
}

// Empty reports whether no chunk is queued.
func (c *Chunks) Empty() bool { return len(c.unsent) == 0 }

// addSnapshot encodes a table as snapshot frames of about size bytes.
func (c *Chunks) addSnapshot(head oplog.SnapshotFrame, t *lockcore.Table, now lockcore.Instant, size int) {
	head.First = true
	chunk := oplog.AppendSnapshotHead(c.Buffer(), &head)
	splitIfFull := func() {
		if len(chunk) >= size {
			c.Push(chunk)
			head.First = false
			chunk = oplog.AppendSnapshotHead(c.Buffer(), &head)
		}
	}
	t.Snapshot(now, func(h *lockcore.Held) {
		chunk = oplog.AppendHeld(chunk, h)
		splitIfFull()
	}, func(w *lockcore.Waiting) {
		if w.Survives() {
			chunk = oplog.AppendWaiting(chunk, w)
			splitIfFull()
		}
	})
	head.Last = true
	oplog.AppendSnapshotHead(chunk[:0], &head) // Overwrites the old head, which has the same length.
	c.Push(chunk)
}
