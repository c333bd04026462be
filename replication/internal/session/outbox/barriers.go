package outbox

import (
	"math"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/service"
)

// IndexUnknown stands for the last entry of a batch of requests that is still being processed.
const IndexUnknown uint64 = math.MaxUint64

// barrier delays the bytes from offset on until the standbys have acknowledged index.
type barrier struct {
	offset int
	index  uint64
}

// WaitFrom delays the replies added from now on until the index is acknowledged.
func (o *Outbox) WaitFrom(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if last := len(o.barriers) - 1; o.state != closed && (last < 0 || o.barriers[last].index != index) {
		o.barriers = append(o.barriers, barrier{len(o.buf), index})
	}
}

// AssignIndex replaces IndexUnknown at the end of a batch. The caller must flush afterwards.
func (o *Outbox) AssignIndex(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.barriers {
		if o.barriers[i].index == IndexUnknown {
			o.barriers[i].index = index
		}
	}
}

// DelayedBytes returns the number of queued bytes if any of them wait for standbys, and 0 otherwise.
func (o *Outbox) DelayedBytes() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.barriers) == 0 {
		return 0
	}
	return len(o.buf)
}

// DropIfDelayed discards all replies, now and later, if one still waits for other nodes or for the journal.
// It reports whether it did. The caller then ends the connection.
func (o *Outbox) DropIfDelayed() (dropped bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	acked := o.shared.Gate.Acked()
	awaitsNodes := slices.ContainsFunc(o.barriers, func(b barrier) bool { return b.index > acked })
	if !awaitsNodes && !o.awaitsJournal() {
		return false
	}

	o.dropped.Store(true)
	o.discard()
	return true
}

// awaitsJournal reports whether the journal lacks the decision of a queued or taken reply. The caller
// holds mu.
func (o *Outbox) awaitsJournal() bool {
	write := o.takenWrite
	if len(o.buf) > 0 {
		o.noteWrite()
		write = max(write, o.write)
	}
	lacksWrite := write != 0 && !o.shared.Journal.Written(write)
	return lacksWrite || o.shared.lacksSync(o.sync)
}

// maxInlineFlushes is how many outboxes Release writes itself. A goroutine for each of the others
// costs more in total, but lets Release return sooner.
const maxInlineFlushes = 64

// Release is the value for [service.Gate.Release]. The reader of an acknowledgement writes the replies
// itself, because that costs less than waking a goroutine.
//
// It holds the engine's mutex, so it leaves every write of the journal to the commit queue. Even a write to
// the system's cache can hang.
func Release(released []service.DelayedReplies) {
	for i, replies := range released {
		o := replies.(*Outbox)
		if i < maxInlineFlushes {
			o.tryFlush(false)
		} else {
			o.FlushAsync()
		}
	}
}

// awaitedIndex returns the index of the first barrier, or 0 if there is none or it is unknown.
func (o *Outbox) awaitedIndex() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.barriers) == 0 || o.barriers[0].index == IndexUnknown {
		return 0
	}
	return o.barriers[0].index
}

// takeAcknowledged removes the bytes before the first closed barrier. The caller holds both locks.
func (o *Outbox) takeAcknowledged() []byte {
	acked := min(o.shared.Gate.Acked(), IndexUnknown-1)
	passed := 0
	for passed < len(o.barriers) && o.barriers[passed].index <= acked {
		passed++
	}
	o.barriers = o.barriers[:copy(o.barriers, o.barriers[passed:])]

	end := len(o.buf)
	if len(o.barriers) > 0 {
		end = o.barriers[0].offset
	}
	if end == 0 {
		return nil
	}
	o.spare = append(o.spare[:0], o.buf[:end]...)
	o.buf = o.buf[:copy(o.buf, o.buf[end:])]
	for i := range o.barriers {
		o.barriers[i].offset -= end
	}
	return o.spare
}
