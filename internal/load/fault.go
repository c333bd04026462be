package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/caddylock/caddylock/client"
)

const (
	// watchInterval is how often a Follower checks that the load makes progress. It is also the
	// pause after a failed call.
	watchInterval = 50 * time.Millisecond
	// stallAfter is the wait that counts as an interruption even if the same node then continues.
	stallAfter = time.Second
)

// fault is the witness's view of a segment that has failed or fallen silent.
type fault struct {
	noticed     time.Time // when the load was last seen to progress; late replies do not move it
	served      time.Time // when the witness completed a pair or gave up
	err         error     // why the witness gave up
	failedCalls int
	broken      bool // a load connection had failed when the witness called
	silent      bool // neither the load nor the witness got replies for a while
	confirmed   bool // the witness was affected too
}

// watch returns the first fault of s, or nil if s or ctx ends without one.
func (r *followedRun) watch(ctx context.Context, s *segment) *fault {
	pairs, progressed := int64(0), time.Now()
	for ticks := time.Tick(watchInterval); ; {
		select {
		case <-s.done:
		case <-s.failed:
		case <-ticks:
		}
		done, broken := isClosed(s.done), isClosed(s.failed)
		if ctx.Err() != nil || done && !broken {
			return nil
		}
		before := pairs
		if pairs = s.completed(); pairs > before {
			progressed = time.Now()
		}
		if !broken && pairs > before && !r.moved() {
			continue
		}
		f := &fault{noticed: progressed, broken: broken}
		called := time.Now()
		r.awaitService(ctx, f)
		// The first requests of a large workload can keep a healthy node busy for that long.
		stalled := f.served.Sub(called) >= stallAfter && (pairs > 0 || f.err != nil)
		f.silent = pairs == before && f.served.Sub(called) >= watchInterval
		f.confirmed = stalled || f.failedCalls > 0 || r.moved()
		if f.broken || f.confirmed {
			return f
		}
		if pairs == 0 {
			// The time to open many connections is not part of a later interruption.
			progressed, r.servedAt = called, called
		}
	}
}

// moved reports whether the witness has seen a newer active node than the one that has the load.
func (f *Follower) moved() bool { return f.witness.Stats().Moves != f.stats.Moves }

// awaitService makes calls until one is served or the workload is over.
func (r *followedRun) awaitService(ctx context.Context, f *fault) {
	for {
		f.err = r.witness.call(ctx)
		f.served = time.Now()
		if errors.Is(f.err, client.ErrUnavailable) && ctx.Err() == nil {
			f.failedCalls++
		}
		if !r.pauseForRetry(ctx, f.err) {
			return
		}
	}
}

// pauseForRetry reports whether to try again after err, and pauses if so.
func (r *followedRun) pauseForRetry(ctx context.Context, err error) bool {
	if !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil || r.remaining() <= 0 {
		return false
	}
	time.Sleep(watchInterval)
	return true
}

// resume prepares the segment after s, and records the interruption. An error ends the run.
func (r *followedRun) resume(ctx context.Context, s *segment, f *fault) error {
	i := Interruption{Began: f.noticed, From: r.active, Cause: f.cause(s.err), HeldLock: Unknown}
	if r.servedAt.Before(i.Began) {
		i.Began = r.servedAt
	}
	if err := s.unexpected(time.Since(i.Began)); err != nil {
		return err
	}
	if !f.confirmed && errors.Is(s.err, errConnAge) {
		return nil // A client replaces such a connection without a pause.
	}
	if !f.confirmed && ctx.Err() == nil && !r.explains(s.err) {
		return s.err
	}
	for f.err == nil {
		if f.err = r.inspect(ctx, s, &i); !r.pauseForRetry(ctx, f.err) {
			break
		}
		r.awaitService(ctx, f)
	}
	i.Offset, i.Wait, i.FailedCalls = max(i.Began.Sub(r.first.began()), 0), f.served.Sub(i.Began), f.failedCalls
	r.report.Interruptions = append(r.report.Interruptions, i)
	if i.To == "" && !errors.Is(f.err, client.ErrRefused) {
		r.report.Unreleased = client.ErrUnavailable
		return fmt.Errorf("the service did not return within %s: %w", time.Since(i.Began).Round(time.Millisecond), f.err)
	}
	if f.err != nil {
		return f.err
	}
	if r.resumed != nil {
		r.resumed(i)
	}
	// The old locks count against max_keys. The final sweep reports any failure.
	_ = sweep(ctx, r.service.Client, r.config.Workload, s.prefix)
	return nil
}

// explains reports whether err of the load is an interruption although the witness was served
// promptly. It is not if only the load was affected, for example by a connection limit.
func (f *Follower) explains(err error) bool {
	_, refused := errors.AsType[*RefusedError](err)
	_, redirected := errors.AsType[*MovedError](err)
	reconnected := f.witness.Stats().Connects != f.stats.Connects
	return f.moved() || redirected || reconnected && isTransient(err) && !refused
}

// inspect finds the node that serves after s, and checks its tokens and the held lock.
func (f *Follower) inspect(ctx context.Context, s *segment, i *Interruption) error {
	lock, err := f.witness.acquire(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release(ctx) }()
	if err := f.moveTo(ctx, lock); err != nil {
		return err
	}
	if f.witness.held != nil {
		if i.HeldLock, err = f.witness.checkHeld(ctx); err != nil {
			return err
		}
	}
	if err := f.witness.hold(ctx); err != nil {
		return err
	}
	i.To = f.active
	return s.checkToken(lock.Token())
}

// cause classifies a fault by the error that ended its segment.
func (f *fault) cause(err error) Cause {
	_, redirected := errors.AsType[*MovedError](err)
	// The connections were intact if only the abort or the length of the pause ended them.
	intact := !f.broken && (!isTransient(err) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.Canceled))
	switch {
	case intact && f.silent:
		return Silent
	case intact, redirected:
		return Redirected
	}
	return Disconnected
}
