package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// ErrRemoved means that an operator has removed the acquire from its queue. Such an error is a [RefusedError]
// with [CodeDenied].
var ErrRemoved = errors.New(removedByOperator)

const removedByOperator = "an operator has removed the acquire from the queue"

// Waiting describes an acquire of this client that is in a queue. It is zero if there is none.
type Waiting struct {
	// Place counts from 1, and Waiters is the length of the queue.
	Place, Waiters int
	// Description says what the acquire wants, its place, and what blocks it. Its wording may change.
	Description string
}

// Waiting describes the first acquire of this client that waits for key, which may be the name of a pool.
// It needs no right, but names a blocker only with the "query" right.
//
// The error matches [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error.
func (c *Client) Waiting(ctx context.Context, key string) (Waiting, error) {
	waiting, _, err := c.waiting(ctx, key)
	return waiting, err
}

func (c *Client) waiting(ctx context.Context, key string) (Waiting, wire.Details, error) {
	ic := idempotentCall{op: wire.OpQuery, why: true, key: key, client: c}
	res, err := ic.runAsOp(ctx)
	if err != nil {
		return Waiting{}, wire.Details{}, fmt.Errorf("query the wait for %q: %w", key, err)
	}
	return *res.waiting, res.detailsOrZero(), nil
}

func waitingOf(r *wire.Reply) *Waiting {
	if r.Place == 0 {
		return new(Waiting)
	}
	return &Waiting{Place: int(r.Place), Waiters: r.Waiters, Description: wire.Printable(string(r.Text))}
}

// explainDenial asks the server behind cn for the cause of a denial, and adds it there. Callers act on the
// answer, so a slow server gets as long as for a ping. No other node could answer.
func (a *acquisition) explainDenial(ctx context.Context, cn *conn, denial *RefusedError) {
	c := a.client
	patience := c.opts.pingTimeout
	if a.opts.wait == wire.Try {
		// No operator can remove a try, so the answer only improves a message of the command.
		if c.opts.command == nil {
			return
		}
		patience = lookupTimeout
	}
	ctx, cancel := c.withTimeout(ctx, min(patience, time.Duration(a.cancelAt-c.now())))
	defer cancel()

	cl := c.newCall(wire.OpQuery, c.newTag(), a.key)
	defer c.freeCall(cl)
	cl.req.Why, cl.sent, cl.deadline = true, c.now(), noLimit
	if !cn.roundTrip(ctx, cl) {
		return
	}
	denial.sharedOnly = cl.result.sharedOnly
	if cl.result.unknownToken { // The server refuses the client itself, as it would on a new connection.
		denial.Op, denial.Key = wire.OpHello, ""
	}
	if cl.result.removed && a.opts.wait != wire.Try {
		denial.detail = removedByOperator
	}
}
