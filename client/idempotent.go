package client

import (
	"context"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// firstAttemptTimeout is how long the first attempt waits for a reply before the client tries the
// next connection.
const firstAttemptTimeout = time.Second

// maxLateAttempts limits idempotentCall.lateAttempts.
const maxLateAttempts = 8

// idempotentCall retries a request that is safe to repeat: a release, a renewal, a cancellation or
// a query.
//
// When an attempt is late, the client sends another but still accepts a reply to the first, because
// the server may only be slow. Each late attempt doubles the timeout, so that retries do not add
// much to the load of a slow server.
type idempotentCall struct {
	serverPicker
	client         *Client
	op             wire.Op
	key            string
	token          uint64 // in OpWho, the token whose rank is asked for, or 0
	lease          time.Duration
	limit          uint32        // of the acquire that OpWho is about, or to which a renewal raises the lock
	target         uint64        // the tag of the acquire to cancel
	attemptTimeout time.Duration // for the next attempt
	// keepUntil, if not 0, replaces lease. Each attempt requests the time left until this instant.
	keepUntil int64
	// endsRun marks the release of a lock with an at-least time, so that the server records a run.
	endsRun bool
	// extends marks a renewal that must not shorten the lease.
	extends bool
	// why marks a query about the client's own waiter.
	why bool
	// monitor, if not 0, turns a query into the declaration of a job.
	monitor wire.Monitor
	// outcome says how a job has ended, or is 0.
	outcome wire.Outcome
	// members is the list of the pool whose acquire is to be cancelled, or nil.
	members []wire.Member
	// owner, if set, is the identity that holds the lock. The call fails once it is copied.
	owner *identity
	// prefer is the connection for the first attempt, or nil.
	prefer *conn
	// oldConns are the connections to give up before each attempt.
	oldConns []uint64
	// giveUpAt is when a renewal stops waiting for earlier ones, and gives up their connections.
	giveUpAt int64
	// acquiredOn is the connection that carries the acquire to cancel, or nil.
	acquiredOn *conn
	// interrupted is the attempt of a cancellation that was pending when its context ended.
	interrupted attempt
	// lateAttempts have passed their deadline and are still pending.
	lateAttempts []attempt
	// attempts counts the attempts that a server may have executed.
	attempts int
	// firstSent is when the first of those was sent, and answeredSent when the answered one was.
	firstSent, answeredSent int64
	// unanswered holds the connections on which an attempt may still be in transit.
	unanswered []uint64
	// lock is the Lock that a renewal applies to, or nil. oldExpiry is its expiry before the
	// renewal.
	lock      *Lock
	oldExpiry expiry
}

// countAttempt adds an attempt that a server may execute (+1), or removes one that had no effect
// (-1). While a renewal may have been executed, the earlier of the lock's old and new deadline
// applies.
func (ic *idempotentCall) countAttempt(delta int) {
	ic.attempts += delta
	switch {
	case ic.lock == nil:
	case ic.attempts == 0:
		ic.lock.setExpiry(ic.oldExpiry)
	default:
		ic.lock.setExpiry(ic.oldExpiry.orEarlier(ic.lock.expiryOf(ic.firstSent, ic.lease)))
	}
}

// attempt is a call and the connection that carries it.
type attempt struct {
	conn *conn
	call *call
}

// run retries until a server executes or refuses the request. Its error matches ErrUnavailable,
// ErrClosed, ErrCopied or the context's error. After an error, run may be called again with another
// context.
func (ic *idempotentCall) run(ctx context.Context) (result, error) {
	defer ic.dropLateAttempts()
	for {
		att, err := ic.tryOnce(ctx)
		if err != nil {
			return result{}, err
		}
		if att.call == nil {
			ic.noteFailure(att.conn)
			continue
		}
		res := att.call.result
		ic.answeredSent = att.call.sent
		ic.client.freeCall(att.call)
		if ic.isFinal(att.conn, &res) {
			return res, nil
		}
		ic.noteFailure(att.conn)
	}
}

// isFinal reports whether res ends the retries. If not, it records why the attempt on cn failed.
func (ic *idempotentCall) isFinal(cn *conn, res *result) bool {
	switch {
	case res.err != nil:
		ic.unanswered = append(ic.unanswered, cn.number)
		return false
	case ic.client.router.shouldRetry(cn, res):
		ic.countAttempt(-1)
		return false
	}
	return true
}

// nextConn returns the connection for the next attempt.
func (ic *idempotentCall) nextConn(ctx context.Context) (*conn, error) {
	if cn := ic.prefer; cn != nil {
		ic.prefer = nil
		return cn, nil
	}
	cn, err := ic.pick(ctx, ic.client)
	if err == nil && ic.acquiredOn != nil && ic.client.router.isUsable(ic.acquiredOn) {
		return ic.acquiredOn, nil // An attempt on any other connection would end this one with an X.
	}
	return cn, err
}

// tryOnce sends one attempt and returns the first attempt to finish, which may be an earlier one.
// If none finishes in time, the call of the returned attempt is nil.
func (ic *idempotentCall) tryOnce(ctx context.Context) (attempt, error) {
	if ic.interrupted.call != nil {
		return ic.awaitCancellation(ctx, ic.interrupted)
	}

	tag := ic.client.newTag()
	cn, err := ic.nextConn(ctx)
	oldConns := ic.oldConns
	if err == nil && ic.op == wire.OpKeep && len(oldConns) > 0 {
		oldConns, err = ic.awaitEarlierRenewals(ctx, cn)
	}
	if err == errLateResult {
		return ic.takeLateResult(), nil
	}
	if err != nil {
		return attempt{}, err
	}

	if ic.owner != nil && ic.owner.copied.Load() {
		return attempt{}, &LostError{Key: ic.key, Token: ic.token, Reason: ErrCopied}
	}

	att := attempt{cn, ic.newCall(tag)}
	if ic.attempts == 0 {
		ic.firstSent = att.call.sent
	}
	ic.countAttempt(1)
	if cn.send(ctx, att.call, oldConns) != nil {
		ic.countAttempt(-1)
		ic.client.freeCall(att.call)
		return attempt{conn: cn}, ctx.Err()
	}
	if ic.op == wire.OpCancel {
		return ic.awaitCancellation(ctx, att)
	}
	return ic.await(ctx, att)
}

// await is the part of tryOnce that follows the sending of att.
func (ic *idempotentCall) await(ctx context.Context, att attempt) (attempt, error) {
	event, err := att.call.wait(ctx, ic.lateResults)
	switch {
	case err != nil && !att.conn.forget(att.call):
		ic.unanswered = append(ic.unanswered, att.conn.number)
		ic.client.freeCall(att.call)
		return attempt{}, err
	case err != nil || event == eventDone:
		return att, nil
	case event == eventLate:
		return ic.handleLate(att), nil
	case ic.addLate(att): // both attempts finished at the same time
		return att, nil
	}
	return ic.takeLateResult(), nil
}

func (ic *idempotentCall) newCall(tag uint64) *call {
	c := ic.client
	cl := c.newCall(ic.op, tag, ic.key)
	cl.req.Token, cl.req.Lease, cl.req.Target, cl.req.Limit = ic.token, ic.lease, ic.target, ic.limit
	cl.req.Extend, cl.req.Why, cl.req.Monitor, cl.req.Outcome = ic.extends, ic.why, ic.monitor, ic.outcome
	cl.req.Ranked = ic.op == wire.OpWho && ic.token != 0
	cl.req.Manual = ic.op == wire.OpRelease && c.opts.manual
	if ic.members != nil {
		cl.req.Members, cl.req.Key = ic.members, []byte(wire.PoolKey)
	}
	cl.sent = c.now()
	if ic.keepUntil != 0 {
		cl.req.Lease = max(time.Millisecond, time.Duration(ic.keepUntil-cl.sent))
	}
	cl.req.Final = ic.keepUntil != 0 || ic.endsRun
	cl.deadline = cl.sent + int64(ic.attemptTimeout)
	if ic.op == wire.OpCancel {
		cl.deadline = noLimit // awaitCancellation has its own timer.
	}
	cl.staysPending = true
	return cl
}

// handleLate handles an attempt that has passed its deadline. The call of the returned attempt is
// nil unless it has finished.
func (ic *idempotentCall) handleLate(att attempt) attempt {
	ic.attemptTimeout = max(ic.attemptTimeout, min(2*ic.attemptTimeout, ic.client.opts.pingTimeout))
	ic.client.router.noteError(att.conn, errLate)
	if ic.addLate(att) {
		return att
	}
	return attempt{conn: att.conn}
}

// addLate adds an attempt to lateAttempts, or forgets it if the list is full. If the attempt has
// finished meanwhile, addLate returns true instead.
func (ic *idempotentCall) addLate(att attempt) (finished bool) {
	if ic.lateResults == nil {
		ic.lateResults = make(chan *call, maxLateAttempts)
	}
	if len(ic.lateAttempts) == maxLateAttempts {
		if finished = att.conn.forget(att.call); !finished {
			ic.unanswered = append(ic.unanswered, att.conn.number)
		}
		return finished
	}
	if att.conn.divert(att.call, ic.lateResults) {
		return true
	}
	ic.lateAttempts = append(ic.lateAttempts, att)
	return false
}

// takeLateResult removes and returns a late attempt that has finished.
func (ic *idempotentCall) takeLateResult() attempt {
	cl := <-ic.lateResults
	i := slices.IndexFunc(ic.lateAttempts, func(att attempt) bool { return att.call == cl })
	att := ic.lateAttempts[i]
	ic.lateAttempts = slices.Delete(ic.lateAttempts, i, i+1)
	return att
}

// dropLateAttempts stops waiting for the late attempts and recycles their calls.
func (ic *idempotentCall) dropLateAttempts() {
	for _, att := range ic.lateAttempts {
		if !att.conn.removePending(att.call) {
			<-ic.lateResults // one receive per finished call, in any order
		} else {
			ic.unanswered = append(ic.unanswered, att.conn.number)
		}
	}
	for _, att := range ic.lateAttempts {
		if att.call.result.err != nil {
			ic.unanswered = append(ic.unanswered, att.conn.number)
		}
		ic.client.freeCall(att.call)
	}
	ic.lateAttempts, ic.lateResults = nil, nil
}

// refusal converts an E reply to an error.
func (ic *idempotentCall) refusal(res *result) error {
	switch res.code {
	case wire.CodeNotHeld, wire.CodeTaken:
		return &NotHeldError{Key: ic.key, Token: ic.token, Code: res.code}
	}
	ic.client.count.refused.Add(1)
	refused := &RefusedError{Op: ic.op, Key: ic.key, Code: res.code}
	if res.code == wire.CodeDenied && ic.owner != nil {
		refused.detail = ownLockDenied
	} else if res.code == wire.CodeDenied {
		refused.advice = ic.client.opts.withheldAdvice()
	}
	return refused
}

// runAsOp runs ic as an operation of its own, with the default timeouts. It validates the key
// first, and returns a refusal as an error.
func (ic *idempotentCall) runAsOp(ctx context.Context) (result, error) {
	ic.client.yieldToClock()
	if err := checkKey(ic.op, ic.key); err != nil {
		return result{}, err
	}
	if err := ctx.Err(); err != nil {
		return result{}, err
	}
	if err := ic.client.beginCall(); err != nil {
		return result{}, err
	}
	defer ic.client.endOp()
	ic.attemptTimeout = firstAttemptTimeout
	ic.limitSearch(&ic.client.opts)
	res, err := ic.run(ctx)
	if err == nil && res.kind == wire.KindError {
		err = ic.refusal(&res)
	}
	return res, ic.client.explainDoubt(err)
}
