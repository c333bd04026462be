package logqueue

import (
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/internal/logline"
)

// Queue buffers log entries for a background goroutine. The zero value is ready to use. It is safe
// for concurrent use.
type Queue struct {
	mu      sync.Mutex
	waiting []logEntry
	// dropped counts the entries dropped since the last take.
	dropped int
	// drained is closed when the goroutine has emptied the queue. It is nil while no goroutine
	// runs.
	drained chan struct{}
}

// maxEntries limits the queue. Further entries are dropped.
const maxEntries = 1000

type logEntry struct {
	core zapcore.Core
	zapcore.Entry
	fields []zapcore.Field
}

// Logger returns a logger that writes to log through the queue and never blocks.
func (q *Queue) Logger(log *zap.Logger) *zap.Logger {
	return logline.Wrap(log, func(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error {
		q.add(logEntry{core, entry, slices.Clone(fields)})
		return nil
	})
}

func (q *Queue) add(e logEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxEntries {
		q.dropped++
		return
	}
	q.waiting = append(q.waiting, e)
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
}

// drain writes entries until the queue is empty.
func (q *Queue) drain() {
	for {
		entries, dropped := q.take()
		if entries == nil {
			return
		}
		for _, e := range entries {
			e.write()
		}
		if dropped > 0 {
			e := entries[len(entries)-1]
			e.Level, e.Time, e.Message = zap.WarnLevel, time.Now(), "log output was blocked: dropped some lines"
			e.fields = []zapcore.Field{zap.String("event", "log-lines-dropped"), zap.Int("missing", dropped)}
			e.write()
		}
	}
}

func (q *Queue) take() (entries []logEntry, dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	entries, dropped = q.waiting, q.dropped
	q.waiting, q.dropped = nil, 0
	if entries == nil {
		close(q.drained)
		q.drained = nil
	}
	return entries, dropped
}

// write goes through Check, because the core may be a tee of cores with different filters.
func (e *logEntry) write() {
	if checked := e.core.Check(e.Entry, nil); checked != nil {
		checked.ErrorOutput = os.Stderr
		checked.Write(e.fields...)
	}
}

// flushTimeout limits how long a blocked log can delay a reload or a shutdown.
const flushTimeout = time.Second

// Flush waits until all entries are written, but for one second at most.
func (q *Queue) Flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(flushTimeout):
	}
}
