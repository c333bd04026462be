package cli

import (
	"context"
	"os"
)

// untilSignal returns a context that a terminating signal cancels, with a *SignalError as its
// cause.
func (s *System) untilSignal() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	s.Notify(signals, TerminatingSignals()...)
	go func() {
		select {
		case sig := <-signals:
			cancel(&SignalError{Signal: sig})
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		s.StopNotify(signals)
		cancel(nil)
	}
}
