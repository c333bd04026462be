package history

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// saveInterval is the time that a crash can lose.
	saveInterval = 2 * time.Second
	// retryInterval is the pause after a failure. It is long, because each attempt writes a whole file.
	retryInterval = time.Minute
	// patience is how long callers wait for a load or a save, counted from its start.
	patience = time.Second
)

// saver is the goroutine that reads and writes the history's file.
type saver struct {
	history  *History
	file     file
	counting counting
	// checkOwner returns an error while the node must not write its data.
	checkOwner func() error

	// busySince is the instant at which the running load or save began, or lockcore.Never.
	busySince atomic.Int64
	// planned reports whether the node's stop is a planned one, which gets a last save.
	planned      atomic.Bool
	loaded, done chan struct{}
	// abandon makes the goroutine write nothing more.
	abandon context.CancelFunc
}

// Open restores the history from dir, and saves it there until the node stops. Both happen in the
// background. Without a directory, the history stays in memory. A save fails if checkOwner does.
func (h *History) Open(dir journal.Dir, checkOwner func() error) {
	h.NoteStatus(service.Status{Mode: service.Buffering})
	if dir == nil {
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	s := &saver{
		history: h, file: file{dir: dir, name: fileName}, counting: make(counting), checkOwner: checkOwner,
		loaded: make(chan struct{}), done: make(chan struct{}), abandon: cancel,
	}
	s.busySince.Store(int64(h.env.Now()))
	h.saver.Store(s)

	go func() { // Not a loop of the environment, because a stop waits for those.
		defer cancel()
		s.run(ctx)
	}()
}

// BeginClose asks for a last save, which starts when the environment stops.
func (h *History) BeginClose() {
	if s := h.saver.Load(); s != nil {
		s.planned.Store(true)
	}
}

// AwaitClosed waits for the last save, unless the disk is slow or ctx ends.
func (h *History) AwaitClosed(ctx context.Context) {
	if s := h.saver.Load(); s != nil {
		s.await(ctx, s.done)
		s.abandon()
	}
}

// IsLoading reports whether the file is still being read.
func (h *History) IsLoading() bool {
	s := h.saver.Load()
	return s != nil && !env.IsClosed(s.loaded)
}

// awaitLoaded lets a reader who comes right after the start see the restored history.
func (h *History) awaitLoaded() {
	if s := h.saver.Load(); s != nil {
		s.await(context.Background(), s.loaded)
	}
}

func (s *saver) await(ctx context.Context, event <-chan struct{}) {
	busyFor := max(0, time.Duration(int64(s.history.env.Now())-s.busySince.Load()))
	select {
	case <-event:
	case <-ctx.Done():
	case <-time.After(patience - busyFor):
	}
}

func (s *saver) run(ctx context.Context) {
	defer close(s.done)
	h := s.history

	s.load()
	var untilRetry time.Duration
	for ; !h.env.Stopped(); untilRetry -= saveInterval {
		if untilRetry <= 0 || h.erased.Load() {
			untilRetry = 0
			if !s.save(ctx) {
				untilRetry = retryInterval
			}
		}

		select {
		case <-time.After(saveInterval):
		case <-h.env.Context.Done():
		}
	}

	if s.planned.Load() && ctx.Err() == nil {
		h.collect()
		h.collectBriefRuns()
		h.endPeriod()
		s.save(ctx)
	}
}

func (s *saver) load() {
	defer close(s.loaded)

	content, err := s.file.dir.ReadFile(fileName)
	if err == nil {
		err = s.history.Restore(content)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.history.env.Log().Warn("cannot read all of the stored history: going on without the rest",
			zap.String("event", "history-unreadable"), zap.String("file", s.file.dir.Path(fileName)), zap.Error(err))
	}
}

// save reports whether the file is up to date.
func (s *saver) save(ctx context.Context) bool {
	s.busySince.Store(int64(s.history.env.Now()))
	defer s.busySince.Store(int64(lockcore.Never))

	err := s.checkOwner()
	if err == nil {
		err = s.removeErased(ctx)
	}
	if err == nil {
		err = s.appendOrReplace(ctx)
	}
	if err == nil {
		return true
	}

	s.file.limit = 0
	if ctx.Err() == nil {
		s.history.env.RepeatLog().Warn("cannot save the history: a restart would lose its latest part",
			zap.String("event", "history-not-saved"), zap.Error(err))
	}
	return false
}

// removeErased removes the file after an erasure. Replacing it is not enough, because that fails on a nearly
// full disk, and the next start would read the erased records.
func (s *saver) removeErased(ctx context.Context) error {
	if ctx.Err() != nil || !s.history.erased.Swap(false) {
		return ctx.Err()
	}
	err := s.file.remove()
	if err != nil {
		s.history.erased.Store(true)
	}
	return err
}

func (s *saver) appendOrReplace(ctx context.Context) error {
	limit := maxFileBytes(s.history.env.Options().MaxHistory)
	shrunk := s.history.shrunk.Swap(false)
	if s.file.limit > 0 && !shrunk {
		err := s.file.append(ctx, s.takeBatch(false))
		if !errors.Is(err, errMustReplace) {
			return err
		}
	}
	return s.file.replace(ctx, s.takeBatch(true), limit)
}

func (s *saver) takeBatch(whole bool) *batch {
	b := s.history.takeBatch(whole)
	s.counting.update(b)
	return b
}
