package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// call is one request on one connection, and its result. While the call is pending, only the
// connection may write the result. Each client recycles calls through its own pool.
type call struct {
	req wire.Request
	key []byte // reusable storage for req.Key
	// deadline is when the reply becomes late.
	deadline int64
	// seq numbers the calls of a connection in the order sent.
	seq uint64
	// defersContext reports whether wait starts without watching the context. owesWatchEvent
	// reports whether the connection still has to send eventWatchContext.
	defersContext, owesWatchEvent bool
	// staysPending reports whether the call stays pending past its deadline, instead of failing
	// with errLate. See idempotentCall.
	staysPending bool
	// lateResults, if set, receives the finished call in place of an eventDone.
	lateResults chan *call
	events      chan callEvent // has space for each event that a connection sends
	// sent is set just before the request is handed to the connection.
	sent   int64
	result result
}

// callEvent wakes the goroutine that waits for a call.
type callEvent int

const (
	// eventDone means that the result is set and the call is no longer pending. It comes last.
	eventDone callEvent = iota
	// eventWatchContext means that the caller must start watching its context.
	eventWatchContext
	// eventLate means that a call with staysPending has passed its deadline.
	eventLate
	// eventOtherDone means that an earlier attempt of the same idempotentCall has finished.
	eventOtherDone
)

// result is the reply to a call, or the reason why there is none.
type result struct {
	kind         wire.Kind
	removed      bool // in KindWhy
	sharedOnly   bool // in KindWhy
	unknownToken bool // in KindWhy
	token        uint64
	// received is when the reply arrived. The server acted between notBefore and received.
	received, notBefore int64
	// err is set if no reply can arrive any more. All other fields are then zero.
	err     error
	code    wire.Code
	left    time.Duration
	waiters int
	addr    string
	seq     uint64 // of a redirected call
	holder  *Holder
	waiting *Waiting
	details *wire.Details
	// pool is set in the answer to a request with members.
	pool *poolResult
}

func (r *result) isRetryable() bool { return isRetryable(r.kind, r.code) }

// isRetryable reports whether a reply says that the server did not execute the request, but that
// another server or a later attempt may.
func isRetryable(kind wire.Kind, code wire.Code) bool {
	return kind == wire.KindMoved || kind == wire.KindError && code == wire.CodeNotReady
}

func allocCall() any { return &call{events: make(chan callEvent, 3)} }

func (c *Client) newCall(op wire.Op, tag uint64, key string) *call {
	cl := c.callPool.Get().(*call)
	cl.key = append(cl.key[:0], key...)
	cl.req = wire.Request{Op: op, Tag: tag, Key: cl.key}
	return cl
}

// freeCall recycles a call. It must not be pending.
func (c *Client) freeCall(cl *call) {
	cl.result, cl.staysPending, cl.lateResults = result{}, false, nil
	c.callPool.Put(cl)
}

// setReply copies r into the result. The caller must call finish afterwards.
func (cl *call) setReply(r *wire.Reply, received, notBefore int64) {
	cl.result = result{
		kind: r.Kind, code: r.Code, token: r.Token, left: r.Left, waiters: r.Waiters, details: r.Details,
		received: received, notBefore: max(notBefore, cl.sent),
	}
	switch r.Kind {
	case wire.KindMoved:
		cl.result.addr, cl.result.seq = string(r.Addr), cl.seq
	case wire.KindWhy:
		cl.result.waiting, cl.result.removed = waitingOf(r), r.Removed
		cl.result.sharedOnly = r.Place == 0 && string(r.Text) == wire.TextSharedOnly
		cl.result.unknownToken = r.Place == 0 && string(r.Text) == wire.TextUnknownToken
	case wire.KindWho:
		cl.result.holder = &Holder{Name: string(r.Name), Token: r.Token, Holders: r.Holders, Age: r.Age, Waiting: r.Token == 0 && r.Holders > 0}
		cl.result.holder.Note = cl.result.detailsOrZero().Note
	}
}

func (cl *call) fail(err error) {
	cl.result = result{err: err}
	cl.finish()
}

// finish wakes the goroutine that waits for the result.
func (cl *call) finish() {
	if cl.lateResults != nil {
		cl.lateResults <- cl
		return
	}
	cl.events <- eventDone
}

// errLate means that a call got no reply by its deadline.
var errLate = errors.New("timed out waiting for a reply")

// noLimit is an instant or a duration that is never reached.
const noLimit = math.MaxInt64

// scanInterval is how long a call may defer watching its context, and the pause between two scans
// of a connection's pending calls.
const scanInterval = 5 * time.Millisecond

// canDeferContext reports whether a call may ignore ctx for one scanInterval. That delays a
// cancellation slightly, but must not make the call miss a deadline.
func (c *Client) canDeferContext(ctx context.Context, now int64) bool {
	if ctx.Done() == nil || c.harnessed() {
		return false
	}
	deadline, ok := ctx.Deadline()
	return !ok || c.clock.instantOf(deadline)-now > 2*int64(scanInterval)
}

// wait blocks until the call finishes or is late, a call arrives on lateResults, or ctx ends. The
// call stays pending unless wait returns eventDone and no error.
//
// Selecting on a context that thousands of callers share costs as much as the rest of a call. Most
// replies arrive quickly, so wait ignores ctx until it receives eventWatchContext.
func (cl *call) wait(ctx context.Context, lateResults chan *call) (callEvent, error) {
	ended := ctx.Done()
	if lateResults == nil && (cl.defersContext || ended == nil) {
		if event := <-cl.events; event != eventWatchContext {
			return event, nil
		}
	}
	for {
		select {
		case event := <-cl.events:
			if event != eventWatchContext {
				return event, nil
			}
		case other := <-lateResults:
			lateResults <- other // put it back for takeLateResult; the buffer has space
			return eventOtherDone, nil
		case <-ended:
			return 0, ctx.Err()
		}
	}
}

// drain empties the event channel so that the call can be reused. If finished is true, it first
// waits for eventDone, which may still be on its way.
func (cl *call) drain(finished bool) {
	for finished {
		finished = <-cl.events != eventDone
	}
	for {
		select {
		case <-cl.events:
		default:
			return
		}
	}
}
