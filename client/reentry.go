package client

import (
	"context"
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// An acquire may wait for a lock of its own client. To keep that check away from acquires that are
// granted at once, the client makes it in its sweeps and after a timeout.

const heldByThisClient = "held by this client"

// warnOfReentry logs the client's only warning about an acquire that waits for its own client.
func (c *Client) warnOfReentry(key string) {
	if !c.opts.independent && c.warnedOfReentry.CompareAndSwap(false, true) {
		c.opts.log.Warn("an acquire waits for a key that this client holds: that is normal between goroutines, "+
			"but a nested acquire would wait for itself, because locks are not reentrant", "key", key)
	}
}

// findReentry warns if a pending acquire waits for a lock that has been held for a sweep.
func (c *Client) findReentry() {
	if c.warnedOfReentry.Load() {
		return
	}
	for _, cn := range c.router.openConns() {
		if key := cn.keyHeldByClient(); key != "" {
			c.warnOfReentry(key)
		}
	}
}

// keyHeldByClient returns the key of a pending acquire that waits for its own client, or "".
func (cn *conn) keyHeldByClient() string {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	for _, cl := range cn.pending {
		req := &cl.req
		if req.Op == wire.OpAcquire && req.Wait != wire.Try && cn.link.client.locks.oldExclude(req.Key, req.Limit) {
			return string(req.Key)
		}
	}
	return ""
}

// checkReentry reports whether the client's own locks exclude the acquire, and warns if the acquire
// may wait.
func (a *acquisition) checkReentry() bool {
	excluded := excludes(a.client.locks.holders(a.key), a.opts.limit)
	if excluded && a.opts.wait != wire.Try {
		a.client.warnOfReentry(a.key)
	}
	return excluded
}

// explainDeadline adds the cause to the error of an acquire that waited for its own client until
// its context's deadline.
func (a *acquisition) explainDeadline(err error) error {
	if err == context.DeadlineExceeded && a.checkReentry() {
		return fmt.Errorf("%w: %s", err, heldByThisClient)
	}
	return err
}
