package caddymodule

import (
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/replication/logline"
)

// logQueue writes the log of the node in the background. A log may keep waiting who writes to
// it: a pipe that nobody reads, a disk or a collector that hangs. The node writes while it holds
// mutexes, so it would fall silent for its peers and go on granting beside who takes over.
type logQueue struct {
	mu      sync.Mutex
	waiting []logEntry
	// missing is how many entries were left out since the last ones were taken.
	missing int
	// written is closed once nothing waits; nil if nothing does.
	written chan struct{}
}

// maxLogEntries is how many may wait. Later ones are left out.
const maxLogEntries = 1000

type logEntry struct {
	core zapcore.Core
	zapcore.Entry
	fields []zapcore.Field
}

// put returns the logger with the queue before it.
func (q *logQueue) put(log *zap.Logger) *zap.Logger {
	return logline.Wrap(log, func(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error {
		q.add(logEntry{core, entry, slices.Clone(fields)})
		return nil
	})
}

func (q *logQueue) add(e logEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxLogEntries {
		q.missing++
		return
	}
	q.waiting = append(q.waiting, e)
	if q.written == nil {
		q.written = make(chan struct{})
		go q.write()
	}
}

// write writes entries until none waits.
func (q *logQueue) write() {
	for {
		entries, missing := q.take()
		if entries == nil {
			return
		}
		for _, e := range entries {
			e.write()
		}
		if missing > 0 {
			e := entries[len(entries)-1]
			e.Level, e.Time, e.Message = zap.WarnLevel, time.Now(), "log output was blocked: dropped some lines"
			e.fields = []zapcore.Field{zap.Int("missing", missing)}
			e.write()
		}
	}
}

func (q *logQueue) take() (entries []logEntry, missing int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	entries, missing = q.waiting, q.missing
	q.waiting, q.missing = nil, 0
	if entries == nil {
		close(q.written)
		q.written = nil
	}
	return entries, missing
}

// write asks the core anew whether it wants the entry: it may consist of several, each with a
// filter.
func (e *logEntry) write() {
	if checked := e.core.Check(e.Entry, nil); checked != nil {
		checked.ErrorOutput = os.Stderr
		checked.Write(e.fields...)
	}
}

// flushTimeout is how long the end of a node waits for its log.
const flushTimeout = time.Second

// flush waits until nothing waits any more, but not for long.
func (q *logQueue) flush() {
	q.mu.Lock()
	written := q.written
	q.mu.Unlock()
	if written == nil {
		return
	}
	select {
	case <-written:
	case <-time.After(flushTimeout):
	}
}
