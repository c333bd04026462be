package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// SetOutcome says how the job under the lock has ended: well if err is nil. The release tells the
// server, which shows the outcome in its history if the lock has [WithAtLeast] or the key is monitored.
// [Client.Do] and [Client.DoAll] set the outcome themselves for a lock with WithAtLeast or [WithMonitor],
// and [Client.DoAny] and [Client.DoSome] always do.
//
// The text of err is not sent. Its exit code is, if it has a method ExitCode like [os/exec.ExitError].
func (l *Lock) SetOutcome(err error) { l.setOutcome(outcomeOf(err)) }

// SetOutcome sets the outcome of all locks. See [Lock.SetOutcome].
func (m *MultiLock) SetOutcome(err error) {
	for _, l := range m.locks {
		l.SetOutcome(err)
	}
}

// ReleaseWithOutcome is like [Client.Release], and records a run with this outcome in the server's
// history. See [Lock.SetOutcome].
func (c *Client) ReleaseWithOutcome(ctx context.Context, key string, token uint64, outcome error) error {
	return c.releaseByToken(ctx, key, token, outcomeOf(outcome))
}

// RecordsOutcomes reports whether the client finds a server in time. Every server that it accepts
// records outcomes.
func (c *Client) RecordsOutcomes(ctx context.Context) bool {
	if c.beginOp() != nil {
		return false
	}
	defer c.endOp()

	var picker serverPicker
	_, err := picker.pick(ctx, c)
	return err == nil
}

func outcomeOf(err error) wire.Outcome {
	if err == nil {
		return wire.OutcomeOK
	}

	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		return wire.FailedWith(exit.ExitCode())
	}
	return wire.OutcomeFailed
}

func (l *Lock) setOutcome(outcome wire.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcome = outcome
}

func (l *Lock) currentOutcome() wire.Outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outcome
}

// reportsOutcome reports whether a block under the lock is scheduled, is monitored or uses a pool.
func (l *Lock) reportsOutcome() bool { return l.isJob || l.isRun() }

// beginRun makes a job count as failed until it returns, because it may panic or exceed its
// at-most time.
func (l *Lock) beginRun() {
	if l.reportsOutcome() {
		l.setOutcome(wire.OutcomeFailed)
	}
}

// endRun sets the outcome of a job that has returned err. A job that lost a lock has failed.
func endRun(err error, locks ...*Lock) {
	for _, l := range locks {
		if l.reportsOutcome() {
			l.SetOutcome(cmp.Or(err, firstErr(locks)))
		}
	}
}
