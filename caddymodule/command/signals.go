package command

import (
	"context"
	"os"
	"time"
)

// untilSignal returns a context that a terminating signal cancels, with a *signalError as its
// cause.
func (s *system) untilSignal() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	s.notify(signals, terminatingSignals()...)
	go func() {
		select {
		case sig := <-signals:
			cancel(&signalError{sig})
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		s.stopNotify(signals)
		cancel(nil)
	}
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
