package client

import (
	"context"
	"errors"
	"time"

	"github.com/caddylock/caddylock/client/internal/harness"
)

func init() {
	harness.Option = func(h harness.Harness) any {
		return Option(func(o *options) error {
			o.harness, o.tls = h, nil
			return nil
		})
	}
}

// errOlderThanFake matches no exported error, so that a test of an outage or a refusal cannot pass by it.
var errOlderThanFake = errors.New("this client was created before locktest.NewForEnv, and would reach a real server; " +
	"call NewFromEnv afterwards, or replace the client with the test server's NewClient()")

// harnessed reports whether the client belongs to a server of package locktest.
func (c *Client) harnessed() bool { return c.opts.harness != nil }

// attachHarness puts the client on the clock of its harness, if it has one.
func (c *Client) attachHarness() {
	if c.harnessed() {
		c.clock.start(c.opts.harness.Now())
		c.opts.harness.Attach(harnessView{c})
	}
}

// lockTimer is a timer on the clock of Client.now.
type lockTimer = harness.Timer

func (c *Client) afterFunc(d time.Duration, f func()) lockTimer {
	if c.harnessed() {
		return c.opts.harness.AfterFunc(d, f)
	}
	return time.AfterFunc(d, f)
}

// stagedOutage returns an error while a test keeps the client from its server.
func (c *Client) stagedOutage() error {
	if !c.harnessed() {
		return nil
	}
	err := c.opts.harness.Outage()
	if err != nil {
		c.count.unavailable.Add(1)
	}
	return err
}

// yieldToClock lets a harness delay a call that programs make in loops.
func (c *Client) yieldToClock() {
	if c.harnessed() {
		c.opts.harness.BeforeOp()
	}
}

// holdClock keeps a harness's clock still during a call that does more than one operation, so that
// all its steps see the same time. It counts as an operation, which the caller ends with endOp.
func (c *Client) holdClock() {
	c.yieldToClock()
	c.inflight.Add(1)
}

// left returns the remaining lease.
func (l *Lock) left() time.Duration {
	return time.Duration(l.currentExpiry().deadline - l.client.now())
}

// untilLost returns a context that ends when the lock would be lost without a renewal.
func (l *Lock) untilLost(ctx context.Context) (context.Context, context.CancelFunc) {
	return l.client.withTimeout(ctx, time.Duration(l.currentExpiry().lostAt-l.client.now()))
}

// withTimeout limits the wait for a reply. Under a harness, replies take no time.
func (c *Client) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if c.harnessed() {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, d)
}

// harnessView implements [harness.Client].
type harnessView struct{ client *Client }

func (v harnessView) Inflight() int { return int(v.client.inflight.Load()) }

func (v harnessView) Renew(token uint64) {
	for _, l := range v.client.locks.list() {
		if l.token == token {
			_ = l.renewForCaller(v.client.lifetime, renewal{lease: l.currentLease()}) // Lock.Err reports a loss.
		}
	}
}
