package requestlock

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/expect"
	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/caddymodule/internal/routing"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

var (
	errCallerLeft      = errors.New("the caller left before its request got the lock")
	errNoKey           = errors.New("the request has no key")
	errTooManyRequests = errors.New("too many requests hold or wait for a lock (max_requests)")
	errExiting         = errors.New("caddy is exiting, and its lock node with it")
	errReloaded        = errors.New("the configuration was replaced while the request waited")
)

// statusCallerLeft is what Caddy logs for a request whose caller has left.
const statusCallerLeft = 499

// cause is one kind of refusal.
type cause struct {
	// name is the outcome in the metrics.
	name    string
	matches func(error) bool
	status  int
	// reason is for the caller, so it names no key and no server.
	reason string
	// advice is for the operator, if the cause is a limit that the lock server does not report.
	advice string
}

// causes is in order of precedence.
var causes = []cause{
	{"caller_left", is(errCallerLeft), statusCallerLeft, "The caller has left.", ""},
	{"no_key", is(errNoKey), http.StatusBadRequest, "The request lacks or repeats a value by which it is limited.", ""},
	{"bad_body", is(errBadBody), http.StatusBadRequest, "The body of the request could not be read.", ""},
	{"lost", is(client.ErrLost), http.StatusServiceUnavailable, "The request has lost its slot.", ""},
	{"reloaded", is(errReloaded), http.StatusServiceUnavailable, "The server was reconfigured while the request waited.", ""},
	{"stopping", is(errExiting), http.StatusServiceUnavailable, "The server is stopping.", ""},
	// SDKs repeat a request after 429 or 503, and it would queue again.
	{"removed", is(client.ErrRemoved), http.StatusForbidden, "An operator has removed the request from the queue.", ""},
	{
		"unavailable", is(replication.ErrForeignData), http.StatusServiceUnavailable,
		"The lock server's data was replaced, so it grants no locks until it is restarted.", "",
	},
	{
		"unavailable", is(replication.ErrDiskFails), http.StatusServiceUnavailable,
		"The lock server cannot write to its disk, so it grants no locks.", "",
	},
	{
		"unavailable", isDoubt, http.StatusServiceUnavailable,
		"The lock server may have lost locks, as in a power cut or a copy of its data, and grants none until they have expired.", "",
	},
	// Another process's server may be unreachable, or answer and grant nothing.
	{"unavailable", isOutage, http.StatusServiceUnavailable, "No lock server is ready to grant locks.", ""},
	{"unavailable", is(client.ErrLeaseTooShort), http.StatusServiceUnavailable, "The lock server answers too slowly.", ""},
	{"no_upstream", is(errNoUpstream), http.StatusServiceUnavailable, "No back end is up.", ""},
	{
		"max_queue", is(client.CodeQueueFull), http.StatusTooManyRequests, "The queue is full.",
		"The queue of a key was full; look for a slow back end, or raise the directive's limit or max_queue.",
	},
	{
		"max_requests", is(errTooManyRequests), http.StatusTooManyRequests, "Too many requests are under way.",
		"Too many requests held or waited; add max_queue, or raise the directive's max_requests.",
	},
	{
		"max_body", is(errBodyTooLarge), http.StatusTooManyRequests, "All slots are in use, and the body is too large to wait.",
		"Bodies were too large to wait; raise the directive's max_body.",
	},
	{
		"max_buffered", is(errBuffersFull), http.StatusTooManyRequests, "Too many uploads are waiting.",
		"The bodies of waiting requests filled their buffer, or one caller's share of it; raise the directive's max_buffered.",
	},
	{
		"memory", is(requestmemory.ErrFull), http.StatusTooManyRequests, "Too many requests are waiting.",
		"Waiting requests filled their share of the memory; add max_queue, or give the process more memory.",
	},
	{
		"server_limit", is(client.CodeTooManyKeys, client.CodeTooManyWaiters, client.CodeTooManyConns),
		http.StatusTooManyRequests, "The lock server is full.", "",
	},
	{"timeout", is(client.ErrHeld), http.StatusTooManyRequests, "All slots are in use.", ""},
	{"error", func(error) bool { return true }, http.StatusInternalServerError, "The lock could not be taken.", ""},
}

func is(targets ...error) func(error) bool {
	return func(err error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
}

func causeOf(err error) *cause {
	return &causes[slices.IndexFunc(causes, func(c cause) bool { return c.matches(err) })]
}

// refusal is the error of a request that a limiter has stopped.
type refusal struct {
	error
	// text is the body of the answer.
	text string
}

func (r refusal) Unwrap() error { return r.error }

// refuse ends a request that did not get the slot of h.
func (v *visit) refuse(h *hold, w http.ResponseWriter, r *http.Request, err error) error {
	c := causeOf(err)
	h.outcome = c.name
	if c.advice != "" {
		h.usage.logReached(c)
	}
	if errors.Is(err, errReloaded) {
		v.askToStartOver(h, r)
	}

	expect.Decline(w, r)
	if errors.Is(err, requestmemory.ErrFull) {
		requestmemory.CloseConnection(w, r)
	}
	if r.ProtoMajor == 1 && v.body().isIncomplete() {
		w.Header().Set("Connection", "close") // or net/http would wait for the rest of the body
		if !errors.Is(err, errReloaded) {
			v.body().interruptIfStalled(w)
		}
	}
	return refuse(w, err, h)
}

// refuse turns err into a Caddy error, and sets Retry-After if a retry can help.
func refuse(w http.ResponseWriter, err error, h *hold) error {
	c := causeOf(err)
	text := c.reason
	if seconds := h.retryAfter(c, err); seconds > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(seconds))
		text += fmt.Sprintf(" Try again in %d s.", seconds)
	}

	failure := caddyhttp.Error(c.status, err) // It keeps the status of a Caddy error inside err.
	failure.Err = refusal{failure.Err, text}
	return failure
}

// Values of Retry-After, in seconds. Some SDKs ignore one above maxRetryAfter.
const (
	retryAfterOutage = 5
	maxRetryAfter    = 60
)

// retryAfter returns the seconds after which a refused request has a chance, or 0 if it never has.
func (h *hold) retryAfter(c *cause, err error) int {
	switch {
	case errors.Is(err, errReloaded):
		return 1
	case isDoubt(err):
		doubt, _ := errors.AsType[wire.Doubt](err)
		return retrySeconds(time.Duration(doubt).Seconds())
	case c.status == http.StatusServiceUnavailable:
		return retryAfterOutage
	case c.status != http.StatusTooManyRequests:
		return 0
	}

	slots := float64(h.limiter.Limit)
	if h.upstreams != nil && h.upstreams.choice != nil {
		slots *= float64(max(1, len(h.upstreams.choice.usable())))
	}
	queue := int64(1)
	if errors.Is(err, client.CodeQueueFull) {
		queue += int64(h.limiter.MaxQueue) // They may wait in other processes.
	}

	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	each := h.usage.meanHold
	if l := cmp.Or(h.line, h.usage.lines[h.key]); l != nil {
		queue = max(queue, l.waiting())
		each = max(each, time.Since(l.changed)) // All running requests have taken that long already.
	}
	return retrySeconds(each.Seconds() * float64(queue) / slots)
}

// retrySeconds rounds a time up to a value of Retry-After.
func retrySeconds(seconds float64) int { return int(max(1, min(maxRetryAfter, math.Ceil(seconds)))) }

// explainRefusal answers with the reason if err is a refusal that handle_errors does not answer. Caddy
// would send only the status.
func explainRefusal(w http.ResponseWriter, r *http.Request, err error) {
	refused, ok := errors.AsType[refusal](err)
	if !ok || routing.HandlesError(r, err) {
		return
	}

	failure, _ := errors.AsType[caddyhttp.HandlerError](err)
	http.Error(w, refused.text, failure.StatusCode)
}

// reached counts the refusals at one limit since its last log line.
type reached struct {
	refused int
	logged  time.Time
}

// logReached counts a refusal at a limit, and logs the count once a minute.
func (u *usage) logReached(c *cause) {
	u.mu.Lock()
	count := u.reached[c.name]
	count.refused++
	due := time.Since(count.logged) >= time.Minute
	u.reached[c.name] = count
	if due {
		u.reached[c.name] = reached{logged: time.Now()}
	}
	u.mu.Unlock()

	if due {
		logger().Warn("a limit was reached", zap.String("event", "limit-reached"), zap.String("limit", c.name),
			zap.String("key", u.key.Pattern(u.key.Sample())), zap.Int("refused", count.refused), zap.String("advice", c.advice))
	}
}
