package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/internal/jobs"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// WithMonitor declares the key as a job's. From then on, the server raises an alert if the job fails, or if
// the key is not granted for this long. The command "caddylock unmonitor" retires the job. The interval
// is from 1 to 2^31 seconds, and is rounded up to the second.
//
// [Client.Do] and [Client.DoAll] report whether the job has failed. Otherwise use [Lock.SetOutcome].
// Of several keys, the first in the caller's list is declared. A pool cannot be monitored.
//
// The client declares the key after each grant, and waits for that at most 5 seconds or a third of the
// lease. If the server refuses or does not answer, the acquire still succeeds, and the
// client logs a warning. See [WithLogger].
func WithMonitor(interval time.Duration) LockOption {
	return func(o *lockOptions) error {
		if interval < time.Second || interval > wire.MaxWait {
			return fmt.Errorf("monitor interval of %s: must be from 1 to 2^31 seconds", interval)
		}
		o.monitor = wire.MonitorEvery(interval)
		return nil
	}
}

// declareJob applies WithMonitor after a grant. It fails only if the call, the client or one of the
// locks has ended meanwhile.
func (c *Client) declareJob(ctx context.Context, key string, o *lockOptions, locks ...*Lock) error {
	if o.monitor == 0 {
		return nil
	}
	if c.harnessed() {
		// The server answers a declaration from a timer, which never fires while a test's clock stands
		// still. A test's server raises no alerts, so it does not need one.
		return nil
	}

	c.declareOrWarn(ctx, key, o)
	if c.closing.Load() {
		return acquireError(key, ErrClosed)
	}
	return acquireError(key, cmp.Or(ctx.Err(), firstErr(locks)))
}

// declareUnstarted keeps a job from counting as running while it waits for its other keys. A try needs none of
// that, because it starts or gives its keys back at once. declareJob reports any refusal later.
func (c *Client) declareUnstarted(ctx context.Context, key string, o *lockOptions) {
	if o.monitor == 0 || o.wait == wire.Try || c.harnessed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, jobs.Patience(o.timeForJob(ctx)))
	defer cancel()

	ic := idempotentCall{op: wire.OpQuery, monitor: o.monitor, outcome: wire.OutcomeUnstarted, key: key, client: c}
	_, _ = ic.runAsOp(ctx)
}

// declareOrWarn only warns of a failure, because the job matters more than its alert.
func (c *Client) declareOrWarn(ctx context.Context, key string, o *lockOptions) {
	ctx, cancel := context.WithTimeout(ctx, jobs.Patience(o.timeForJob(ctx)))
	defer cancel()

	err := c.declare(ctx, key, o.monitor)
	if err == nil || errors.Is(err, context.Canceled) {
		return
	}
	if c.opts.command != nil {
		c.opts.command.NotDeclared(err)
		return
	}

	reason := err.Error()
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Op == wire.OpQuery {
		reason = cmp.Or(jobs.Reason(refused.Code), reason)
	}
	c.opts.log.Warn("could not declare a job, so it may not be monitored", "key", key, "error", reason)
}

// timeForJob returns the shortest of the job's time limits.
func (o *lockOptions) timeForJob(ctx context.Context) time.Duration {
	left := o.lease
	if o.atMost != 0 {
		left = min(left, o.atMost)
	}
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	return left
}

// retire implements [settings.CommandAPI.Retire].
func (c *Client) retire(ctx context.Context, key string) error {
	return c.declare(ctx, key, wire.MonitorOff)
}

func (c *Client) declare(ctx context.Context, key string, interval wire.Monitor) error {
	ic := idempotentCall{op: wire.OpQuery, monitor: interval, key: key, client: c}
	_, err := ic.runAsOp(ctx)
	return err
}
