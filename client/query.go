package client

import (
	"context"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Status is the state of a key at the server.
type Status struct {
	Key string
	// Token is the holder's fencing token, or 0 if the key is free.
	Token uint64
	// Left is the holder's remaining lease, in whole milliseconds.
	Left time.Duration
	// Waiters is how many acquires wait for the key.
	Waiters int
}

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

// Keep renews the lock that token holds so that it expires after lease from now, even if another
// process acquired it. The token does not change. For a lock of this client use [Lock.Keep], which
// also updates [Lock.Deadline]. The lease must be positive and is rounded up to whole milliseconds.
//
// The error matches [ErrNotHeld] if the token does not hold the key, and also [ErrTaken] if another
// token does. After [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error, the lease
// may or may not have changed.
func (c *Client) Keep(ctx context.Context, key string, token uint64, lease time.Duration) error {
	lease, err := wireDuration("lease", lease)
	if err == nil {
		ic := idempotentCall{op: wire.OpKeep, key: key, token: token, lease: lease, client: c}
		_, err = ic.runAsOp(ctx)
	}
	if err != nil {
		return fmt.Errorf("keep %q: %w", key, err)
	}
	return nil
}

// runAsOp runs ic as an operation of its own, with the default timeouts. It validates the key
// first, and returns a refusal as an error.
func (ic *idempotentCall) runAsOp(ctx context.Context) (result, error) {
	if err := checkKey(ic.op, ic.key); err != nil {
		return result{}, err
	}
	if err := ctx.Err(); err != nil {
		return result{}, err
	}
	if err := ic.client.beginOp(); err != nil {
		return result{}, err
	}
	defer ic.client.endOp()
	ic.attemptTimeout, ic.searchTimeout = firstAttemptTimeout, ic.client.opts.unavailableAfter
	res, err := ic.run(ctx)
	if err == nil && res.kind == wire.KindError {
		err = ic.refusal(&res)
	}
	return res, err
}

// checkKey refuses a key that the protocol cannot carry.
func checkKey(op wire.Op, key string) error {
	reason := ""
	switch {
	case key == "":
		reason = "the key is empty"
	case len(key) > wire.MaxKey:
		reason = fmt.Sprintf("the key is %d bytes long; the limit is %d", len(key), wire.MaxKey)
	default:
		for i := range len(key) {
			if b := key[i]; b == 0 || b == '\r' || b == '\n' {
				reason = fmt.Sprintf("byte %d of the key is %q; a key must not contain NUL, CR or LF", i, b)
				break
			}
		}
	}
	if reason == "" {
		return nil
	}
	return &RefusedError{Op: op, Key: key[:min(len(key), wire.MaxKey)], Code: wire.CodeBadKey, localReason: reason}
}
