package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/internal/lookup"
	"github.com/caddylock/caddylock/client/internal/socket"
)

// spareDelays has an entry for each spare that a dial may get: how long the dial or spare before it
// must have been silent. If a balancer picks one of two nodes at random, and one is silent, then 1 in
// 64 calls of a client with two links fails. With one spare it would be 1 in 16. The second
// comes a second before the default timeout, so that a call still outlasts a silence of nearly that long.
var spareDelays = [...]time.Duration{time.Second, 3 * time.Second}

// connect returns the first connection that is ready within the dial timeout.
//
// An address may lead to several nodes, and a silent one must not use up an operation's time. So while
// an operation waits, spare dials join the first. But the node may only be busy with a rush of clients.
// So the spares are few, and all dials go on until one succeeds or the first fails: a dial that replaced
// another would waste the handshake that the node is computing.
//
// These dials are one round. A failed round is unanswered if its first dial was waiting for the server's
// answer at half of the timeout. That leaves out a refused or lost dial, a slow lookup and a slow client.
func (l *link) connect() (_ *conn, unanswered bool, _ error) {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	decided := make(chan struct{})
	defer close(decided)
	l.clearDialRequest()

	opts, began := &l.client.opts, time.Now()
	first, spares := make(chan dialResult), make(chan dialResult)
	progress := l.startDial(ctx, began, opts.dialTimeout, first, decided)
	sparesStarted := 0
	var extended chan dialResult // nil unless the lookup is slow
	var requests <-chan struct{} // nil until a spare dial is due
	var due, lookupDue <-chan time.Time
	halfTime := time.After(opts.dialTimeout / 2)
	hasSpares := l.client.router.beginRound(l)
	if hasSpares && !l.client.harnessed() { // A harness's dialer waits for the end of an outage.
		due = time.After(spareDelays[0])
	}
	if !opts.dialTimeoutSet && !opts.customDialer {
		lookupDue = time.After(lookup.Slow)
	}

	for {
		select {
		case res := <-first:
			if res.err == nil || extended == nil {
				return res.conn, unanswered, res.err
			}
			if opts.unavailableAfterSet {
				l.client.router.dialFailed(l, res.err) // Operations do not wait for the extended dial.
			} else {
				l.client.count.dialFailures.Add(1)
			}
		case <-halfTime:
			// A process that was paused until the timeout has had no chance to read an answer.
			unanswered = progress.awaitsAnswer.Load() && time.Since(began) < opts.dialTimeout
		case <-lookupDue:
			// A net.Dialer divides its time among the host's IP addresses, so the first dial cannot have
			// a later deadline just in case. The extended dial joins the running lookup.
			if !progress.lookedUp.Load() {
				extended = make(chan dialResult)
				l.startDial(ctx, began, opts.dialTimeout+lookup.Grace, extended, decided)
			}
		case res := <-extended:
			return res.conn, unanswered, res.err
		case res := <-spares:
			if res.err == nil {
				return res.conn, false, nil
			}
			l.client.count.dialFailures.Add(1)
		case <-due:
			requests = l.dialRequest
		case <-requests:
			requests = nil
			l.startDial(ctx, time.Now(), opts.dialTimeout, spares, decided)
			sparesStarted++
			if sparesStarted < len(spareDelays) {
				due = time.After(spareDelays[sparesStarted])
			}
		}
	}
}

type dialResult struct {
	conn *conn
	err  error
}

// dialProgress is how far a running dial has come.
type dialProgress struct {
	// lookedUp is set when the lookup of the host's name has ended.
	lookedUp atomic.Bool
	// awaitsAnswer reports whether the server has accepted the connection, and the next step is its own.
	awaitsAnswer atomic.Bool
}

// startDial dials in the background, so that a dialer that is slow to stop cannot delay the winner.
// The timeout counts from began. Once decided is closed, the dial discards its result and counts as failed.
func (l *link) startDial(ctx context.Context, began time.Time, timeout time.Duration, result chan<- dialResult, decided <-chan struct{}) *dialProgress {
	progress := new(dialProgress)
	l.client.goroutines.Go(func() {
		timedOut := fmt.Errorf("no connection within %s", timeout)
		ctx, cancel := context.WithDeadlineCause(ctx, began.Add(timeout), timedOut)
		defer cancel()
		cn, err := l.dial(ctx, progress)
		if errors.Is(err, timedOut) && !progress.lookedUp.Load() {
			err = lookup.ErrTimeout
		}

		select {
		case result <- dialResult{cn, err}:
		case <-decided:
			l.client.count.dialFailures.Add(1)
			if cn != nil {
				cn.raw.Close()
			}
		}
	})
	return progress
}

// dial opens one connection and completes its handshake.
func (l *link) dial(ctx context.Context, progress *dialProgress) (*conn, error) {
	l.client.count.dials.Add(1)
	raw, err := l.client.opts.dial(ctx, l.network, l.target, func() { progress.lookedUp.Store(true) })
	if err != nil {
		return nil, l.dialError(ctx, err)
	}
	stopClose := context.AfterFunc(ctx, func() { raw.Close() })
	cn, err := l.handshake(ctx, socket.Wrap(raw), &progress.awaitsAnswer)
	if !stopClose() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		raw.Close()
		if !errors.Is(err, ErrRefused) && !closedByServer(err) {
			err = handshakeError{err}
		}
		return nil, l.dialError(ctx, err)
	}
	return cn, nil
}

// dialError returns the error to report for a failed connect. If the dial timeout has passed, err
// is only a symptom, and dialError returns the timeout instead.
func (l *link) dialError(ctx context.Context, err error) error {
	if ctx.Err() != nil && l.ctx.Err() == nil {
		return context.Cause(ctx)
	}
	return hideContextError(err)
}
