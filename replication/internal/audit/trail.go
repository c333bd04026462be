// Package audit records who was granted, released or denied what. The [Trail] writes every such
// event to a log. [Denials] keeps the recent denials for operators.
//
// # Invariants
//
//  1. The trail drops nothing, and its lines are numbered without gaps.
//  2. Adding a line never blocks, because shards do it under their mutexes.
//  3. While the trail is [Trail.Full], sessions hold back the requests that could add lines.
//
// # Shortened leases
//
// The line of an expiry names another identity that shortened the lease, unless the lease was restored or
// its holder has renewed it since. Standbys learn that name with the renewal. A snapshot lacks it, so after
// a restart only the line "renewed" may have it. Only the holder's identity can announce a planned expiry.
package audit

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/env"
)

const (
	// MaxPending is the number of unwritten lines at which the trail is full. It stays full until
	// half of them are written.
	MaxPending = 10_000
	// gatherTime is how long lines collect before a writer starts. Waking a thread for each line would
	// cost more than writing it.
	gatherTime = 2 * time.Millisecond
	// retryDelay is the pause after a failed write.
	retryDelay = 100 * time.Millisecond
	// stuckAfter is how long one write may take before the node logs an error.
	stuckAfter = 5 * time.Second
	// closeTimeout is how long Close waits for the pending lines.
	closeTimeout = 5 * time.Second
	pollInterval = 5 * time.Millisecond
)

// Trail is the audit trail. Its methods may be called concurrently.
type Trail struct {
	// OnFull gets the result of Full whenever that may have changed. It runs under the trail's mutex.
	// Set it before the first Configure.
	OnFull func(full bool)

	env *env.Env
	// enabled and full change under mu.
	enabled, full atomic.Bool
	repeats       repeatedDenials

	mu sync.Mutex
	// sink stays set after the trail is disabled, for the pending lines.
	sink    *sink
	pending queue
	// lastNumber is the number of the last line added.
	lastNumber uint64
	// writer is nil while no goroutine writes.
	writer *writer
	// space is closed and replaced when Full may have turned false.
	space chan struct{}
}

// sink is a configured log.
type sink struct {
	// core comes from [logline.Printable], so its Write applies the filters of the log.
	core zapcore.Core
	name string
}

// writer is the state of a goroutine that writes lines. It exits once it is not the trail's writer.
type writer struct {
	// sink and since describe the current write. err is the result of the previous one.
	sink  *sink
	since time.Time
	err   error
	// fields is the buffer for the fields of a line.
	fields []zap.Field
}

// NewTrail returns a disabled trail.
func NewTrail(e *env.Env) *Trail {
	return &Trail{OnFull: func(bool) {}, env: e, space: make(chan struct{})}
}

// Configure switches to another log, and records a change of the access rules. A nil log disables
// the trail. Pending lines are still written.
func (t *Trail) Configure(log *zap.Logger, oldRules, rules *access.Rules) {
	if log == nil {
		t.disable()
		return
	}
	t.mu.Lock()
	t.sink = &sink{logline.Printable(log).Core(), log.Name()}
	wasEnabled := t.enabled.Swap(true)
	t.OnFull(t.Full())
	t.mu.Unlock()
	digest := zap.String("rules", rules.Digest())
	if !wasEnabled {
		t.add(line{event: eventBegan, extra: []zap.Field{digest}})
	} else if rules.Digest() != oldRules.Digest() {
		t.add(line{event: eventRules, extra: []zap.Field{digest, zap.String("before", oldRules.Digest())}})
	}
}

func (t *Trail) disable() {
	t.flushRepeats(0)
	t.add(line{event: eventEnded})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enabled.Store(false)
	t.signalSpace()
}

// Enabled reports whether the trail has a log.
func (t *Trail) Enabled() bool { return t.enabled.Load() }

// Full reports whether too many lines are pending.
func (t *Trail) Full() bool { return t.full.Load() && t.enabled.Load() }

// Space returns a channel that is closed when Full may have turned false. Call it before Full.
func (t *Trail) Space() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.space
}

func (t *Trail) signalSpace() {
	t.OnFull(false)
	close(t.space)
	t.space = make(chan struct{})
}

func (t *Trail) add(l line) {
	if !t.enabled.Load() {
		return
	}
	l.time = t.env.Wall()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastNumber++
	l.number = t.lastNumber
	t.pending.add(&l)
	if t.pending.size >= MaxPending && !t.full.Load() {
		t.full.Store(true)
		t.OnFull(t.Full())
	}
	if t.writer == nil {
		t.startWriter()
	}
}

func (t *Trail) startWriter() {
	w := &writer{sink: t.sink, since: time.Now()}
	t.writer = w
	time.AfterFunc(gatherTime, func() { t.writePending(w) })
}

func (t *Trail) writePending(w *writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.writer == w {
		w.sink, w.since = t.sink, time.Now()
		next := t.pending.first.line
		t.mu.Unlock()
		err := t.writeLine(w, &next)
		t.mu.Lock()
		w.err = err
		if err == nil && t.writer == w {
			t.removeWritten()
		}
	}
}

// writeLine writes one line, and pauses if that fails. A failed write may have left half a line,
// as on a full disk, so a marker line precedes the next attempt. If the trail goes to several logs, those
// that took the first attempt get its number twice.
func (t *Trail) writeLine(w *writer, l *line) (err error) {
	write := func(at time.Time, event string, fields ...zap.Field) error {
		return w.sink.core.Write(zapcore.Entry{Level: zap.InfoLevel, Time: at, LoggerName: w.sink.name, Message: event}, fields)
	}
	if w.err != nil {
		err = write(t.env.Wall(), eventInterrupted, zap.String("event", eventInterrupted))
	}
	if err == nil {
		w.fields = l.appendFields(w.fields[:0])
		err = write(l.time, l.event, w.fields...)
	}
	if err != nil {
		time.Sleep(retryDelay)
	}
	return err
}

func (t *Trail) removeWritten() {
	t.pending.removeFirst()
	if t.pending.size == 0 {
		t.writer = nil
	}
	if t.full.Load() && t.pending.size < MaxPending/2 {
		t.full.Store(false)
		t.signalSpace()
	}
}

// Housekeep reports a log that fails or hangs. It abandons a hanging write if a reload has
// configured another log.
func (t *Trail) Housekeep() {
	t.flushRepeats(repeatWindow)
	if stuck, pending, err := t.checkWriter(); stuck {
		t.env.RepeatLog().Error("cannot write the audit trail: grants and releases stop when its buffer is full",
			zap.String("event", "audit-stuck"), zap.Int("waiting", pending), zap.Error(err))
	}
}

func (t *Trail) checkWriter() (stuck bool, pending int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.writer
	if w == nil {
		return false, 0, nil
	}
	hangs := time.Since(w.since) > stuckAfter
	if hangs && w.sink != t.sink {
		t.startWriter()
	}
	return hangs || w.err != nil, t.pending.size, w.err
}

// Fault says why the log takes no lines, or returns "" if it does.
func (t *Trail) Fault() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch w := t.writer; {
	case w == nil || !t.enabled.Load():
		return ""
	case w.err != nil:
		return w.err.Error()
	case time.Since(w.since) > stuckAfter:
		return "a write to the log " + w.sink.name + " hangs"
	}
	return ""
}

// Progress returns the numbers of the last line written and of the last line added.
func (t *Trail) Progress() (written, added uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastNumber - uint64(t.pending.size), t.lastNumber //nolint:gosec // not negative
}

// Flush waits until the log has everything recorded so far.
func (t *Trail) Flush(ctx context.Context) error {
	t.flushRepeats(0)
	for written, target := t.Progress(); written < target; written, _ = t.Progress() {
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Close ends the trail and writes the pending lines. It gives up after five seconds.
func (t *Trail) Close() {
	t.disable()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if t.Flush(ctx) == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.writer != nil {
		t.env.Log().Error("could not write the end of the audit trail",
			zap.String("event", "audit-lost"), zap.Int("lines", t.pending.size), zap.Error(t.writer.err))
		t.writer = nil
	}
}
