package election

import (
	"context"
	"errors"
	"log/slog"

	"github.com/caddylock/caddylock/client"
)

// Start is [Election.Run] in the background, where no caller could receive an error. If lead fails,
// the candidate gives up the key, reports the error, pauses for one interval and campaigns again.
//
// Errors go to the function of [WithErrorHandler], or else to the client's logger. If that discards
// them, as it does by default, they go to [slog.Default].
//
// The candidate leaves the election when ctx ends, the client is closed, or lead returns nil during
// its term. It also leaves, with a report, if the server refuses the key, the lease or the credentials.
//
// stop ends the context of lead, and waits until the candidate has resigned. So lead and the error
// handler must cancel ctx instead of calling it.
func (e *Election) Start(ctx context.Context, lead func(ctx context.Context) error) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) { e.keepCampaigning(ctx, lead) })
}

// inBackground calls run in a goroutine. stop cancels its context, and waits until it has returned.
func inBackground(ctx context.Context, run func(ctx context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})

	go func() {
		defer close(done)
		defer cancel()
		run(ctx)
	}()

	return func() {
		cancel()
		<-done
	}
}

func (e *Election) keepCampaigning(ctx context.Context, lead func(ctx context.Context) error) {
	for {
		leadErr, lockErr := e.serveTerm(ctx, lead)
		err := errors.Join(lockErr, leadErr)

		switch {
		case err == nil:
			return
		case ctx.Err() != nil, errors.Is(lockErr, client.ErrClosed):
			if leadErr != nil && !isInterruption(ctx, leadErr) {
				e.report(ctx, "the leader failed while it stopped", leadErr)
			}
			return
		case isLasting(lockErr):
			e.report(ctx, "the candidate was refused, and leaves the election", err)
			return
		}

		e.report(ctx, "the candidate failed, and will campaign again", err)
		e.pause(ctx)
	}
}

// isInterruption reports whether err only says that the leader was told to stop.
func isInterruption(ctx context.Context, err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, client.ErrClosed) ||
		errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))
}

// report passes err to the error handler, or logs it with the message.
func (e *Election) report(ctx context.Context, message string, err error) {
	if e.onError != nil {
		e.onError(err)
		return
	}

	log := e.locks.Logger()
	if !log.Enabled(ctx, slog.LevelError) {
		log = slog.Default()
	}
	log.ErrorContext(ctx, message, "key", e.key, "error", err)
}
