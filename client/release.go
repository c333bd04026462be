package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// releaseTimeout is how long a caller waits for a release. The release then continues in the
	// background if the lease is known to last longer.
	releaseTimeout = 5 * time.Second
	// cleanupTimeout is how long a caller whose context has ended waits for its release or
	// cancellation. The request then continues in the background.
	cleanupTimeout = time.Second
)

// Release releases the lock that token holds, even if another process acquired it. For a lock of
// this client use [Lock.Release], which also ends the Lock. Under access rules, the lock of another
// identity requires the "release" right. Without it the error matches [ErrRefused].
//
// The client retries for 5 seconds, in the background once ctx has ended. If ctx has already ended,
// Release still waits up to a second for the reply.
//
// The error matches [ErrNotHeld] if the token does not hold the key, and also [ErrTaken] if another
// token does. After an unanswered attempt, which may have released the lock, Release returns nil
// instead. [ErrUnavailable] or the context's error means that no reply arrived, so the lock may
// stay held until its lease expires. [ErrClosed] means that nothing was sent.
func (c *Client) Release(ctx context.Context, key string, token uint64) error {
	if err := checkKey(wire.OpRelease, key); err != nil {
		return fmt.Errorf("release %q: %w", key, err)
	}
	if err := c.beginOp(); err != nil {
		return fmt.Errorf("release %q: %w", key, err)
	}
	defer c.endOp()
	return c.release(ctx, key, token, 0)
}

// release releases the lock that token holds. lease is its remaining lease, or 0 if unknown.
func (c *Client) release(ctx context.Context, key string, token uint64, lease time.Duration) error {
	ic := idempotentCall{op: wire.OpRelease, key: key, token: token, client: c, attemptTimeout: firstAttemptTimeout}
	ic.searchTimeout, ic.duringClose = releaseTimeout, true
	ctxErr := ctx.Err()
	if ctxErr != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
	}
	res, err := ic.run(ctx)
	if err == nil {
		err = ic.finishRelease(&res)
	} else if isContextError(err) {
		ic.searchTimeout = max(releaseTimeout, lease)
		c.releaseInBackground(ic)
	} else if lease > releaseTimeout && errors.Is(err, ErrUnavailable) {
		ic.searchTimeout, ic.duringClose = lease, false // the caller has waited already, so Close need not
		c.releaseInBackground(ic)
	}
	switch {
	case err == nil:
		return nil
	case ctxErr != nil && isContextError(err):
		err = ctxErr
	}
	return fmt.Errorf("release %q: %w", key, err)
}

// releaseInBackground continues a release after its caller has returned.
func (c *Client) releaseInBackground(ic idempotentCall) {
	c.background(func() {
		res, err := ic.run(c.lifetime)
		if err == nil {
			err = ic.finishRelease(&res)
		}
		if err != nil {
			c.logFailedRelease(ic.key, ic.token, err)
		}
	})
}

// logFailedRelease logs a failed release whose error no caller receives.
func (c *Client) logFailedRelease(key string, token uint64, err error) {
	c.opts.log.Warn("could not release a lock: it will expire with its lease",
		"key", key, "token", wire.FormatToken(token), "error", err)
}

// finishRelease records a successful release, or returns the error in res. "Not held" is a success
// if an earlier attempt may have released the lock.
func (ic *idempotentCall) finishRelease(res *result) error {
	c := ic.client
	notHeld := res.code == wire.CodeNotHeld || res.code == wire.CodeTaken
	if res.kind == wire.KindError && !(notHeld && ic.attempts > 1) {
		return ic.refusal(res)
	}
	c.count.released.Add(1)
	c.recent.add(ic.key, ic.token, res.received)
	return nil
}

const (
	// recentWindow is how long the client remembers a release.
	recentWindow = 5 * time.Second
	// maxRecent is how many releases it remembers.
	maxRecent = 1 << 16
)

// recentReleases remembers the latest releases for a replay. An active node that crashes may have
// confirmed a release without replicating it.
type recentReleases struct {
	mu    sync.Mutex
	ring  []pastRelease // grows up to maxRecent
	first int
	count int
}

type pastRelease struct {
	key   string
	token uint64
	at    int64
}

func (r *recentReleases) add(key string, token uint64, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	if r.count == len(r.ring) {
		r.grow()
	}
	r.ring[(r.first+r.count)%len(r.ring)] = pastRelease{key, token, now}
	r.count++
}

// trim drops the releases that are older than recentWindow.
func (r *recentReleases) trim(now int64) {
	for r.count > 0 && now-r.ring[r.first].at > int64(recentWindow) {
		r.dropOldest()
	}
}

func (r *recentReleases) dropOldest() {
	r.ring[r.first] = pastRelease{}
	r.first = (r.first + 1) % len(r.ring)
	r.count--
}

// grow doubles the ring. At maxRecent it drops the oldest release instead.
func (r *recentReleases) grow() {
	if len(r.ring) >= maxRecent {
		r.dropOldest()
		return
	}
	ring := make([]pastRelease, max(64, 2*len(r.ring)))
	copied := copy(ring, r.ring[r.first:])
	copy(ring[copied:], r.ring[:r.first])
	r.ring, r.first = ring, 0
}

// list returns the releases, oldest first.
func (r *recentReleases) list(now int64) []pastRelease {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	list := make([]pastRelease, r.count)
	for i := range list {
		list[i] = r.ring[(r.first+i)%len(r.ring)]
	}
	return list
}

// A replay sends its releases in batches, with a pause in between. There can be tens of thousands,
// and new requests must not queue behind them.
const (
	replayBatch = 64
	replayPause = time.Millisecond
)

// startReplay sends a new active node the requests that it may have missed: cancellations of
// abandoned acquires, and recent releases. Repeating a release is harmless, because a token
// releases only its own grant.
func (c *Client) startReplay(cn *conn, change uint64) {
	c.goroutines.Go(func() {
		if c.cancelAbandoned(cn) == nil && c.replayReleases(cn) && cn.barrier() {
			c.router.replayDone(change)
		}
	})
}

// replayReleases sends the recent releases and reports whether it sent them all. The newest go
// first, because they are the most likely to be missing.
func (c *Client) replayReleases(cn *conn) bool {
	list := c.recent.list(c.now())
	for i, past := range slices.Backward(list) {
		if done := len(list) - 1 - i; done > 0 && done%replayBatch == 0 && !cn.pause(replayPause) {
			return false
		}
		req := wire.Request{Op: wire.OpRelease, Tag: c.newTag(), Token: past.token, Key: []byte(past.key)}
		if cn.post(c.lifetime, &req, nil) != nil {
			return false
		}
	}
	return true
}

// pause waits for d and reports whether the connection is still in use.
func (cn *conn) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return !cn.draining.Load()
	case <-cn.closed:
		return false
	}
}

// barrier waits until the server has executed all requests sent so far, and reports whether it has.
// It cancels an acquire that never existed, which needs no access right and is answered in order. A
// ping would not do, because a server answers pings even while it buffers or redirects other
// requests.
func (cn *conn) barrier() bool {
	c := cn.link.client
	cl := c.newCall(wire.OpCancel, c.newTag(), "-")
	defer c.freeCall(cl)
	cl.req.Target = cl.req.Tag
	cl.sent = c.now()
	cl.deadline = cl.sent + int64(releaseTimeout)
	if cn.send(c.lifetime, cl, nil) != nil {
		return false
	}
	if _, err := cl.wait(c.lifetime, nil); err != nil {
		cn.forget(cl)
		return false
	}
	return cl.result.err == nil && !cl.result.isRetryable()
}
