package election

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// DefaultInterval is the default of [WithInterval].
const DefaultInterval = time.Second

// Election is the election for one key. It is safe for concurrent use. Each call of Campaign, Run or
// Start is a separate candidate.
type Election struct {
	locks           *client.Client
	key, note       string
	lease, interval time.Duration
	margin          *time.Duration // nil until New sets the default
	onError         func(error)
	// shared reports whether all candidates lead at once, as the members of a spread do.
	shared bool
}

// Option configures an [Election] or a [Spread].
type Option func(*Election)

// WithLease sets the longest time for which a crashed leader stays in office. The default is
// [client.DefaultLease].
func WithLease(lease time.Duration) Option { return func(e *Election) { e.lease = lease } }

// WithMargin sets how long before the end of its lease a leader that cannot renew is told to stop.
// The default and the maximum are a quarter of the lease. See [client.WithMargin].
func WithMargin(d time.Duration) Option { return func(e *Election) { e.margin = &d } }

// WithInterval sets the pause between two polls of [Election.Observe], and the pause of
// [Election.Run] and [Election.Start] after an error. It is also the pause between two polls
// by which a replica of a [Spread] adjusts its share.
func WithInterval(d time.Duration) Option { return func(e *Election) { e.interval = d } }

// WithNote gives the candidate a note, such as its address. While it leads, [Election.Leader] returns the
// text unchanged. See [client.WithNote] for the limits.
func WithNote(text string) Option { return func(e *Election) { e.note = text } }

// WithErrorHandler passes handle the errors after which [Election.Run] campaigns again, and all
// errors of [Election.Start]. See also [Spread.Run].
func WithErrorHandler(handle func(error)) Option { return func(e *Election) { e.onError = handle } }

// New returns the election for key, without contacting a server. It fails if the lease or the
// interval is not positive, if the margin is out of range, or if the note is invalid.
func New(locks *client.Client, key string, opts ...Option) (*Election, error) {
	e, err := newElection(locks, key, opts)
	if err != nil {
		return nil, fmt.Errorf("election %q: %w", key, err)
	}
	return e, nil
}

func newElection(locks *client.Client, key string, opts []Option) (*Election, error) {
	e := &Election{locks: locks, key: key, lease: client.DefaultLease, interval: DefaultInterval}
	for _, opt := range opts {
		opt(e)
	}

	maxMargin := e.lease / 4
	if e.margin == nil {
		e.margin = &maxMargin
	}

	switch {
	case e.lease <= 0:
		return nil, fmt.Errorf("WithLease(%s): must be positive", e.lease)
	case e.interval <= 0:
		return nil, fmt.Errorf("WithInterval(%s): must be positive", e.interval)
	case *e.margin < 0 || *e.margin > maxMargin:
		return nil, fmt.Errorf("WithMargin(%s): the margin must be from 0 to a quarter of the lease of %s", *e.margin, e.lease)
	}
	if err := wire.CheckNote(e.note); err != nil {
		return nil, fmt.Errorf("invalid note: %w", err)
	}
	return e, nil
}

// Campaign waits until the caller is the leader. If ctx ends first, the caller leaves the queue.
// The term outlives ctx. Campaign makes one attempt, and fails like [client.Client.Acquire].
//
// Closing the client ends the term and resigns at once, because the client cannot see the work.
// [Election.Run] keeps the key until the work has ended.
func (e *Election) Campaign(ctx context.Context) (*Term, error) {
	lock, err := e.locks.Acquire(ctx, e.key, e.lockOptions()...)
	if err != nil {
		return nil, err
	}
	return &Term{lock}, nil
}

// Run campaigns and calls lead during each term. The context of lead carries the term's token for
// [client.TokenFrom]. It ends with ctx, with the term, or when the client closes, and lead must then
// return. The key is not released while lead runs, see [client.Client.Do].
//
// After a lost term, an outage or any other error that can pass, Run pauses for one interval and
// campaigns again. If lead returns while it is still the leader, Run resigns and returns the result
// of lead. If ctx ends between terms, the error matches the context's. Run also fails if the client is
// closed, or the server refuses the key, the lease or the credentials. For a candidate that outlives
// the errors of lead, use [Election.Start].
func (e *Election) Run(ctx context.Context, lead func(ctx context.Context) error) error {
	for ; ; e.pause(ctx) {
		result, err := e.serveTerm(ctx, lead)
		ended := ctx.Err()
		switch {
		case err == nil:
			return result
		case ended != nil && !errors.Is(err, ended):
			return errors.Join(err, result, ended)
		case ended != nil, isLasting(err):
			return errors.Join(err, result)
		case e.onError != nil:
			e.onError(errors.Join(err, result))
		}
	}
}

// serveTerm campaigns once and calls lead. It keeps the two errors apart, because the one of lead may
// be about some other lock.
func (e *Election) serveTerm(ctx context.Context, lead func(ctx context.Context) error) (leadErr, lockErr error) {
	lockErr = e.locks.Do(ctx, e.key, func(ctx context.Context) error {
		leadErr = lead(ctx)
		return nil
	}, e.lockOptions()...)
	return leadErr, lockErr
}

func (e *Election) lockOptions() []client.LockOption {
	if e.shared {
		return append(e.candidateOptions(), client.Shared())
	}
	return e.candidateOptions()
}

func (e *Election) candidateOptions() []client.LockOption {
	return []client.LockOption{
		client.WithLease(e.lease), client.WithMargin(*e.margin), client.WithNote(e.note),
		client.WithWait(campaign.Wait), client.WithOffer(),
	}
}

// isLasting reports whether another attempt would fail with err again. Unknown codes can pass,
// because a needless attempt costs less than an election without candidates.
func isLasting(err error) bool {
	if errors.Is(err, client.ErrLost) {
		return false // It may wrap a refusal. The next attempt shows whether that still applies.
	}
	return errors.Is(err, client.ErrClosed) || strings.HasPrefix(string(codeOf(err)), "bad-") ||
		errors.Is(err, client.CodeDenied) || errors.Is(err, client.CodeRevoked)
}

// codeOf returns the code with which a server refused a request, or "".
func codeOf(err error) (code client.Code) {
	errors.As(err, &code)
	return code
}

// pause waits for one interval, or until ctx ends.
func (e *Election) pause(ctx context.Context) {
	select {
	case <-time.After(e.interval):
	case <-ctx.Done():
	}
}

// Term is one period of leadership. It is safe for concurrent use.
type Term struct{ lock *client.Lock }

// Token returns the fencing token, which is greater than the token of every earlier term.
func (t *Term) Token() uint64 { return t.lock.Token() }

// Done returns a channel that is closed when the term ends.
func (t *Term) Done() <-chan struct{} { return t.lock.Done() }

// Err returns nil during the term. Afterwards it matches [client.ErrLost] or [client.ErrReleased].
func (t *Term) Err() error { return t.lock.Err() }

// Context returns a context that ends with the term and carries its token for [client.TokenFrom].
func (t *Term) Context() context.Context {
	return client.ContextWithToken(t.lock.Context(), t.lock.Key(), t.Token())
}

// Resign ends the term, and the key is offered to the next candidate at once. The term has ended even
// if Resign returns an error. See [client.Lock.Release].
func (t *Term) Resign(ctx context.Context) error { return t.lock.Release(ctx) }
