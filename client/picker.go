package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/doubtwait"
)

// retryInterval is the pause, before jitter, between the attempts of an operation. The first few
// attempts have no pause.
const retryInterval = 200 * time.Millisecond

// serverPicker picks the connection for each attempt of one operation. It paces the attempts and
// decides when to return ErrUnavailable.
type serverPicker struct {
	// searchTimeout limits the search for a server. With noLimit, only the context does.
	searchTimeout time.Duration
	// timeoutOption names the option that has set searchTimeout, if one has.
	timeoutOption string
	// searchStart is when the operation first failed or found no connection. It is zero until then.
	searchStart time.Time
	// doubt postpones the timeout of an acquire that waits for a server in doubt.
	doubt doubtwait.Patience
	// failures counts the failed attempts.
	failures int
	// avoid is the connection of the last failed attempt.
	avoid *conn
	// activeFound is closed if a connection to an active node has appeared since the last pick.
	activeFound <-chan struct{}
	// duringClose reports whether the operation continues while the client is closing.
	duringClose bool
	// outlastsRefusal reports whether the search continues when every server refuses the client.
	outlastsRefusal bool
	// lateResults receives earlier attempts that have finished, which interrupts pick with
	// errLateResult. It is nil if there are no such attempts.
	lateResults chan *call
}

var errLateResult = errors.New("an earlier attempt has finished")

// limitSearch applies the time of WithUnavailableAfter to an operation whose caller sees its error.
func (p *serverPicker) limitSearch(o *options) {
	p.searchTimeout = o.unavailableAfter
	p.timeoutOption = o.unavailableAfterName
}

// pick returns the connection for the next attempt, and waits for one if necessary. It fails if ctx
// ends, the timeout passes or the client closes.
func (p *serverPicker) pick(ctx context.Context, c *Client) (*conn, error) {
	turn := c.nextTurn()
	if p.failures == 0 {
		if cn := c.router.pick(turn, nil); cn != nil {
			return cn, nil
		}
	}
	p.startSearch()
	if err := p.backOff(ctx, c); err != nil {
		return nil, err
	}
	for {
		cn, changed, exhausted := c.router.pickOrDial(p, turn)
		switch outage := c.stagedOutage(); {
		case outage != nil:
			return nil, outage
		case exhausted:
			return nil, p.giveUp(c)
		case cn != nil:
			return cn, nil
		}
		if err := p.sleep(ctx, c, changed, p.pollInterval()); err != nil {
			return nil, err
		}
	}
}

// nextTurn returns the turn of an attempt. The connections take turns by batch, not by request,
// because each batch costs a write here, and a read and a write of the journal at the server. A
// connection whose write is stuck collects no batch, so it cannot keep the turn.
func (c *Client) nextTurn() uint64 {
	turn := c.lastTurn.Load()
	if cn := c.router.pick(turn, nil); cn != nil && cn.collecting.Load() {
		return turn
	}
	return c.lastTurn.Add(1)
}

// giveUp counts an operation that found no server, and returns its error.
func (p *serverPicker) giveUp(c *Client) error {
	err := c.router.unavailable()
	c.count.unavailable.Add(1)
	_, misconfigured := errors.AsType[handshakeError](err)
	if err.refused() {
		c.count.refused.Add(1)
	} else if p.timeoutOption != "" && !misconfigured {
		return fmt.Errorf("%w; to wait longer for a server, raise %s", err, p.timeoutOption)
	}
	return err
}

// pickOrDial returns a usable connection, or else asks all links to dial. It also reports whether p
// should give up.
func (r *router) pickOrDial(p *serverPicker, turn uint64) (cn *conn, changed <-chan struct{}, exhausted bool) {
	r.mu.Lock()
	defer r.unlockAndLog()
	if !r.hintUntil.IsZero() && !time.Now().Before(r.hintUntil) {
		r.hintUntil = time.Time{}
		r.refresh()
	}
	r.expireGeneration()
	p.activeFound = r.activeFound
	if cn = r.pick(turn, p.avoid); cn == nil {
		if !p.outlastsRefusal && r.refusedSince(p.searchStart) {
			return nil, nil, true
		}
		for _, l := range r.links() {
			l.requestDial()
		}
	}
	exhausted = r.timedOut(p) && (cn == nil || p.failures >= len(r.configured))
	return cn, r.changed, exhausted
}

// refusedSince reports whether every address has refused the client since start. An older refusal
// does not count, because the credentials may have been renewed. r.mu must be held.
func (r *router) refusedSince(start time.Time) bool {
	return !slices.ContainsFunc(r.links(), func(l *link) bool {
		return l.conn != nil || l.failedAt.Before(start) || !refusesClient(l.err)
	})
}

// timedOut reports whether p has passed its timeout with at least one failed attempt or dial per
// configured link. A link that stands aside counts as failed. r.mu must be held.
func (r *router) timedOut(p *serverPicker) bool {
	if min(time.Since(p.searchStart), time.Since(p.doubt.End)) < p.searchTimeout {
		return false
	}
	failures := p.failures
	for _, l := range r.links() {
		failedSince := l.conn == nil && !l.failedAt.Before(p.searchStart)
		if failedSince || l.asideEnded != nil {
			failures++
		}
	}
	return failures >= len(r.configured)
}

func (p *serverPicker) startSearch() {
	if p.searchStart.IsZero() {
		p.searchStart = time.Now()
	}
}

// noteFailure records a failed attempt on cn.
func (p *serverPicker) noteFailure(cn *conn) {
	p.startSearch()
	p.failures++
	p.avoid = cn
}

// backOff pauses once immediate retries have not helped. A new active node ends the pause, because
// the operation may have tried every server just before the failover.
func (p *serverPicker) backOff(ctx context.Context, c *Client) error {
	if p.failures <= 2 {
		return p.stopReason(ctx, c)
	}
	return p.sleep(ctx, c, p.activeFound, jitter(retryInterval))
}

// pollInterval returns how long to wait for a routing change before checking again.
func (p *serverPicker) pollInterval() time.Duration {
	if left := p.searchTimeout - time.Since(p.searchStart); left > 0 {
		return min(left, retryInterval)
	}
	return retryInterval
}

// sleep waits for d, or until changed is closed. It returns an error if the search must stop.
func (p *serverPicker) sleep(ctx context.Context, c *Client, changed <-chan struct{}, d time.Duration) error {
	stopping := c.stopping
	if p.duringClose {
		stopping = nil
	}
	select {
	case other := <-p.lateResults:
		p.lateResults <- other // put it back for takeLateResult; the buffer has space
		return errLateResult
	case <-changed:
	case <-time.After(d):
	case <-ctx.Done():
	case <-stopping:
	case <-c.lifetime.Done():
	}
	return p.stopReason(ctx, c)
}

// stopReason returns an error if ctx has ended or the client's shutdown stops the operation.
func (p *serverPicker) stopReason(ctx context.Context, c *Client) error {
	if err := ctx.Err(); err != nil {
		if c.router.pick(0, nil) == nil {
			return fmt.Errorf("%w; %w", err, c.router.unavailable())
		}
		return err
	}
	if c.lifetime.Err() != nil || !p.duringClose && c.closing.Load() {
		return ErrClosed
	}
	return nil
}
