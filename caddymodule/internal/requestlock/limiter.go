package requestlock

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
	"unique"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/client"
)

// Settings are the checked options of a directive, with their defaults applied.
type Settings struct {
	Key *requestkey.Template
	// Limit is the argument of [client.Limit].
	Limit int
	// Wait is 0 for a try.
	Wait, Lease time.Duration
	// MaxQueue limits the waiters for one key in all processes, unless it is 0.
	MaxQueue int
	// MaxRequests limits the requests that hold or wait in this process.
	MaxRequests int64
	// MaxBody limits the bytes buffered for one request. MaxBuffered limits their total.
	MaxBody, MaxBuffered int64
	// HoldUntilAnswered lets a request that has its lock go on after its caller has left.
	HoldUntilAnswered bool
	// Pass lets requests pass without a lock if no server answers.
	Pass bool

	Servers Servers
	// Node is the node of this process. It is nil if Servers has addresses.
	Node *caddymodule.FrontEnd
}

// Limiter locks the requests of one directive. It keeps serving after Close, because Caddy cleans
// up a configuration before its last requests have ended.
type Limiter struct {
	Settings
	servers unique.Handle[Servers]
	usage   *usage
	closed  atomic.Bool
}

// usage counts what the requests for one key template use. Limiters share it, so a reload does not
// reset the counts.
type usage struct {
	key             *requestkey.Template
	requests, bytes atomic.Int64
	reached         [len(ownLimits)]reached
}

// Destruct implements [caddy.Destructor].
func (*usage) Destruct() error { return nil }

// usages has the usage of each loaded template. Its keys are the results of usageID.
var usages = caddy.NewUsagePool()

func (l *Limiter) usageID() any {
	return [...]any{l.Servers.Addrs, fmt.Sprint(*l.Key)}
}

// New returns a limiter, which connects when its first request arrives. Pair it with Close.
func New(s Settings) (*Limiter, error) {
	if err := s.Servers.check(); err != nil {
		return nil, err
	}
	l := &Limiter{Settings: s, servers: unique.Make(s.Servers)}
	u, _, _ := usages.LoadOrNew(l.usageID(), func() (caddy.Destructor, error) { return &usage{key: s.Key}, nil })
	l.usage = u.(*usage)
	join(l.servers).node.Store(s.Node)
	return l, nil
}

// Close gives up the limiter's share of its client.
func (l *Limiter) Close() {
	l.closed.Store(true)
	_, _ = usages.Delete(l.usageID())
	leave(l.servers)
}

// ServeHTTP runs next under the request's lock.
func (l *Limiter) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	if v, ok := r.Context().Value(visitKey{}).(*visit); ok && !v.ended {
		return v.pass(l, w, r, next)
	}
	return serveVisit(l, w, r, next)
}

var errTooManyRequests = errors.New("too many requests hold or wait for a lock (max_requests)")

// enter counts a request and returns its client. Unless it fails, pair it with exit.
func (l *Limiter) enter() (*sharedClient, error) {
	if l.usage.requests.Add(1) > l.MaxRequests {
		l.usage.requests.Add(-1)
		return nil, errTooManyRequests
	}
	shared := join(l.servers)
	if err := shared.open(l.Node); err != nil {
		l.exit()
		return nil, err
	}
	return shared, nil
}

func (l *Limiter) exit() {
	l.usage.requests.Add(-1)
	if l.closed.Load() {
		go leave(l.servers) // Closing the client must not delay the last answer.
	} else {
		leave(l.servers)
	}
}

var errExiting = errors.New("caddy is exiting, and its lock node with it")

// isExiting reports whether the limiter's only server is about to stop.
func (l *Limiter) isExiting() bool { return l.Node != nil && l.Node.ExitingAlone().Err() != nil }

// untilExit returns a context that also ends when isExiting becomes true.
func (l *Limiter) untilExit(ctx context.Context) (_ context.Context, stop func()) {
	if l.Node == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	unwatch := context.AfterFunc(l.Node.ExitingAlone(), cancel)
	return ctx, func() { unwatch(); cancel() }
}

// statusCallerLeft is what Caddy logs for a request whose caller has left.
const statusCallerLeft = 499

var errCallerLeft = errors.New("the caller left before its request got the lock")

// refusal turns the reason why a request has no lock into a Caddy error, and sets Retry-After if a
// retry can help.
func refusal(w http.ResponseWriter, err error) error {
	status, retryAfter := http.StatusInternalServerError, ""
	switch {
	case errors.Is(err, errCallerLeft):
		status = statusCallerLeft
	case errors.Is(err, errBodyTooLarge):
		status, retryAfter = http.StatusRequestEntityTooLarge, "1"
	case errors.Is(err, errBadBody):
		status = http.StatusBadRequest
	case errors.Is(err, client.ErrLost), errors.Is(err, errExiting), isOutage(err):
		status, retryAfter = http.StatusServiceUnavailable, "5"
	case isBusy(err):
		status, retryAfter = http.StatusTooManyRequests, "1"
	}
	if retryAfter != "" {
		w.Header().Set("Retry-After", retryAfter)
	}
	return caddyhttp.Error(status, err)
}

// isOutage reports whether no server answered. A server that refuses the credentials, or
// disagrees about TLS, has answered.
func isOutage(err error) bool {
	return errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrRefused) && !isTLSMismatch(err)
}

// isTLSMismatch reports whether a server answered without TLS, with a certificate that is not
// trusted, or with an alert. A connection that only closes may be a load balancer without servers.
func isTLSMismatch(err error) bool {
	unavailable, ok := errors.AsType[*client.UnavailableError](err)
	return ok && slices.ContainsFunc(unavailable.Addrs, func(addr client.AddrError) bool {
		_, plain := errors.AsType[tls.RecordHeaderError](addr)
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](addr)
		op, _ := errors.AsType[*net.OpError](addr)
		return plain || untrusted || op != nil && op.Op == "remote error"
	})
}

func isBusy(err error) bool {
	for _, busy := range []error{
		client.ErrHeld, client.CodeTooManyKeys, client.CodeTooManyWaiters, client.CodeTooManyConns,
		errQueueFull, errTooManyRequests, errBuffersFull,
	} {
		if errors.Is(err, busy) {
			return true
		}
	}
	return false
}
