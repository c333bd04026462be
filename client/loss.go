package client

import (
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// LostError reports why a lock was lost. It matches [ErrLost] and wraps Reason.
type LostError struct {
	Key   string
	Token uint64
	// Reason is a *NotHeldError if the server reported the loss. Otherwise it is ErrLeaseOver,
	// ErrHeldTooLong or ErrCopied. The set is open: a later release may add reasons, so match
	// [ErrLost] to detect any loss.
	Reason error
	// Cause is why the client could not renew a lease that ran out, or nil. [errors.Is] and
	// [errors.As] search it too, for example for [CodeRevoked].
	Cause error
}

func (e *LostError) Error() string {
	text := fmt.Sprintf("lock on %q (token %d) lost: %v", e.Key, e.Token, e.Reason)
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

// Is reports whether target is ErrLost or matches Cause. A loss never matches [ErrUnavailable] or
// [ErrRefused], from which a caller of [Client.Do] concludes that its function did not run.
func (e *LostError) Is(target error) bool {
	return target == ErrLost || e.Cause != nil && target != ErrUnavailable && target != ErrRefused && errors.Is(e.Cause, target)
}

// As searches Cause for an error that fits target.
func (e *LostError) As(target any) bool { return errors.As(e.Cause, target) }

// Unwrap returns the reason.
func (e *LostError) Unwrap() error { return e.Reason }

// lose ends the lock as lost, unless it has already ended. It returns the lock's error.
func (l *Lock) lose(reason error) error {
	return l.endAsLost(&LostError{Key: l.key, Token: l.token, Reason: reason})
}

// expire is like lose, for a lease that has run out by the client's clock.
func (l *Lock) expire() error {
	l.mu.Lock()
	l.needsRelease = l.needsRelease || l.err == nil
	var cause error
	if l.renewals != nil {
		cause = l.renewalErr
	}
	l.mu.Unlock()
	if r := &l.client.router; cause == errLate || cause != nil && r.pick(0, nil) == nil {
		cause = r.unavailable() // The connections have the latest failure.
	}
	return l.endAsLost(&LostError{Key: l.key, Token: l.token, Reason: ErrLeaseOver, Cause: cause})
}

// endAsLost ends the lock with lost and returns it. If the lock has already ended, it returns the
// earlier reason.
func (l *Lock) endAsLost(lost *LostError) error {
	if earlier := l.end(lost); earlier != nil {
		return earlier
	}
	c, details := l.client, []any{"key", l.key, "token", wire.FormatToken(l.token), "reason", lost.Reason}
	if lost.Cause != nil {
		details = append(details, "cause", lost.Cause)
	}
	c.count.lost.Add(1)
	c.opts.log.Warn("lock lost", details...)
	return lost
}

// loseIfGone ends the lock if err says that this client does not hold it. It returns the error to
// report.
func (l *Lock) loseIfGone(err error) error {
	if notHeld, ok := errors.AsType[*NotHeldError](err); ok {
		return l.lose(notHeld)
	}
	if errors.Is(err, ErrCopied) {
		return l.lose(ErrCopied)
	}
	return err
}
