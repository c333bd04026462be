package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// lookupTimeout limits how long a failed acquire waits for the details of its error.
const lookupTimeout = 500 * time.Millisecond

// Status is the state of a key at the server.
type Status struct {
	Key string
	// Token is the greatest fencing token among the holders, or 0 if the key is free.
	Token uint64
	// Left is their longest remaining lease, in whole milliseconds.
	Left time.Duration
	// Waiters is how many acquires wait for the key.
	Waiters int
}

// LeaseLeft returns Left, under the name that it has in [Lock] and in the clients for other
// languages.
func (s Status) LeaseLeft() time.Duration { return s.Left }

// Query returns the state of key. The state may change before Query returns, so use it for
// monitoring and not for mutual exclusion.
//
// The error matches [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error.
func (c *Client) Query(ctx context.Context, key string) (Status, error) {
	ic := idempotentCall{op: wire.OpQuery, key: key, client: c}
	res, err := ic.runAsOp(ctx)
	if err != nil {
		return Status{}, fmt.Errorf("query %q: %w", key, err)
	}
	return Status{Key: key, Token: res.token, Left: res.left, Waiters: res.waiters}, nil
}

// Holder describes the longest-standing holder of a key. It is zero for a free key.
type Holder struct {
	// Name is the holder's [Client.Name], or empty if it has none. Clients choose their own names,
	// so a name proves nothing.
	Name string
	// Token is its fencing token.
	Token uint64
	// Holders is the number of holders of the key, including this one.
	Holders int
	// Age is the time since its grant.
	Age time.Duration
	// Waiting reports whether this is the first waiter instead, because only that blocks a shared
	// acquire. Then Token is 0, Holders is the number of waiters, and Age is the time in the queue.
	// Only a [HeldError] and [Client.Blocker] can have it set.
	Waiting bool
	// Note is the text of its [WithNote], or empty. Like the name, it proves nothing.
	Note string
}

// String returns "free", or a phrase such as "held by nightly-sync on web3 for 4 min". A note
// follows in quotes, with control characters escaped.
func (h Holder) String() string {
	if h.Holders == 0 {
		return "free"
	}
	name := "an unnamed client"
	if h.Name != "" {
		name = wire.DisplayName(h.Name)
	}
	if h.Waiting {
		return fmt.Sprintf("blocked by an earlier waiter: %s has waited for %s%s", name, formatAge(h.Age), h.noteClause())
	}
	return fmt.Sprintf("held by %s for %s%s%s", name, formatAge(h.Age), h.others(), h.noteClause())
}

// others returns the end of a phrase that has named one holder.
func (h Holder) others() string {
	if h.Holders <= 1 {
		return ""
	}
	return fmt.Sprintf(", and by %d more", h.Holders-1)
}

// formatAge rounds an age down to a unit that suits it.
func formatAge(age time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case age < time.Second:
		return "less than 1 s"
	case age < 2*time.Minute:
		return fmt.Sprintf("%d s", age/time.Second)
	case age < 2*time.Hour:
		return fmt.Sprintf("%d min", age/time.Minute)
	case age < 2*day:
		return fmt.Sprintf("%d h", age/time.Hour)
	}
	return fmt.Sprintf("%d days", age/day)
}

// Holder returns the longest-standing holder of key. Like [Client.Query], it needs the "query"
// right, and the state may change before it returns.
//
// The error matches [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error.
func (c *Client) Holder(ctx context.Context, key string) (Holder, error) {
	return c.Blocker(ctx, key)
}

// Blocker is like [Client.Holder] for an acquire with the options. If the holders leave room for it, the
// result describes the first waiter, which the acquire may not pass.
func (c *Client) Blocker(ctx context.Context, key string, opts ...LockOption) (Holder, error) {
	holder, _, err := c.blocker(ctx, key, opts...)
	return holder, err
}

func (c *Client) blocker(ctx context.Context, key string, opts ...LockOption) (Holder, wire.Details, error) {
	var o lockOptions
	for _, apply := range opts {
		if err := apply(&o); err != nil {
			return Holder{}, wire.Details{}, err
		}
	}
	ic := idempotentCall{op: wire.OpWho, key: key, limit: o.limit, client: c}
	res, err := ic.runAsOp(ctx)
	if err != nil {
		return Holder{}, wire.Details{}, fmt.Errorf("query the holder of %q: %w", key, err)
	}
	return *res.holder, res.detailsOrZero(), nil
}

// WithoutHolderLookup leaves the Holder of a [HeldError] empty. That saves a round trip after each
// failed acquire, for example in a loop around [Client.TryAcquire].
func WithoutHolderLookup() LockOption {
	return func(o *lockOptions) error {
		o.skipLookup = true
		return nil
	}
}

// HeldError reports that a key was not granted within the wait. It matches [ErrHeld] and wraps
// [ErrTimeout].
type HeldError struct {
	Key string
	// Holder held the key just after the acquire failed, or is the waiter that blocked it. It is zero if
	// the key was free by then, if the client lacks the "query" right, if the server is too
	// slow to tell, and with [WithoutHolderLookup].
	Holder Holder
	waited bool
	own    bool // the client's own locks exclude the acquire
	pool   bool // Key is the name of a pool
}

func (e *HeldError) Error() string {
	holder := ""
	if e.pool {
		holder = "too few members are free, or an earlier caller is next"
	} else if e.own {
		holder = heldByThisClient + e.Holder.others() + e.Holder.noteClause()
	} else if e.Holder.Holders != 0 {
		holder = e.Holder.String()
	}
	switch {
	case e.waited && holder != "":
		return fmt.Sprintf("acquire %q: %v: %s", e.Key, ErrTimeout, holder)
	case e.waited:
		return fmt.Sprintf("acquire %q: %v", e.Key, ErrTimeout)
	}
	return fmt.Sprintf("acquire %q: %s", e.Key, cmp.Or(holder, ErrHeld.Error()))
}

// Waited reports whether the acquire waited for the key. If not, it was a try, which metrics and traces
// should count as skipped instead of failed.
func (e *HeldError) Waited() bool { return e.waited }

// Is reports whether target is ErrHeld.
func (e *HeldError) Is(target error) bool { return target == ErrHeld }

// Unwrap returns ErrTimeout.
func (e *HeldError) Unwrap() error { return ErrTimeout }

// heldError returns the error for an acquire that timed out on cn.
func (a *acquisition) heldError(ctx context.Context, cn *conn) error {
	err := &HeldError{Key: a.key, waited: a.opts.wait != wire.Try, own: a.checkReentry(), pool: a.opts.pool != nil}
	if a.opts.skipLookup {
		return err
	}
	err.Holder = a.askWho(ctx, cn)
	return err
}

// refusedError returns the error for an acquire that was refused on cn.
func (a *acquisition) refusedError(ctx context.Context, cn *conn, code wire.Code) error {
	err := &RefusedError{Op: wire.OpAcquire, Key: a.key, Code: code}
	if code == wire.CodeDenied {
		a.explainDenial(ctx, cn, err)
		causeKnown := err.sharedOnly || err.detail != "" || err.Op == wire.OpHello
		if !causeKnown && a.client.opts.command == nil { // The command has its own advice.
			err.advice = checkPrefix
			if a.opts.wait == wire.Try && a.client.opts.accessToken != nil { // The server was not asked for the cause.
				err.advice = "; the access token may have expired or been removed" + checkPrefix
			}
		}
		if err.detail != removedByOperator {
			err.advice += a.client.opts.withheldAdvice()
		}
	}
	if code == wire.CodeBadLease && a.opts.firstLease() > a.opts.lease {
		err.detail = atLeastTooLong
	}
	return err
}

// askWho asks the server behind cn who blocks the acquire. The answer only improves an error message, so
// there is one short attempt. Without an answer, the result is zero.
func (a *acquisition) askWho(ctx context.Context, cn *conn) Holder {
	c := a.client
	ctx, cancel := c.withTimeout(ctx, min(lookupTimeout, time.Duration(a.cancelAt-c.now())))
	defer cancel()
	cl := c.newCall(wire.OpWho, c.newTag(), a.key)
	defer c.freeCall(cl)
	cl.req.Limit, cl.sent, cl.deadline = a.opts.limit, c.now(), noLimit
	if !cn.roundTrip(ctx, cl) || cl.result.holder == nil {
		return Holder{}
	}
	return *cl.result.holder
}
