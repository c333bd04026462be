package requestlock

import (
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// staleTime is how soon a reused connection fails if the back end had closed it before the request.
const staleTime = 100 * time.Millisecond

var errNoAnswer = errors.New("the back end got the request and did not answer; it is not sent again")

// attempt is what the transport has reported since a request got its upstream. Not every transport reports.
type attempt struct {
	mu sync.Mutex
	// once reports whether the request must not be sent twice. It ends with the first byte of an answer.
	once bool
	// dialled is set when the transport looks for a connection. connected is when it last got one.
	dialled   bool
	connected time.Time
}

func (a *attempt) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *attempt) begin(once bool) {
	a.change(func() { a.once, a.dialled, a.connected = once, false, time.Time{} })
}

func (a *attempt) hasConnected() (connected bool) {
	a.change(func() { connected = !a.connected.IsZero() })
	return connected
}

// mustNotRepeat reports whether a back end may have the request, which is to be sent only once.
func (a *attempt) mustNotRepeat() (sent bool) {
	a.change(func() { sent = a.once && !a.connected.IsZero() })
	return sent
}

// trace follows the attempts of a visit. It also stops Go's transport, which by itself sends a GET again
// whenever a reused connection fails, even by read_timeout while the back end still works.
func (v *visit) trace() *httptrace.ClientTrace {
	a := &v.attempt
	return &httptrace.ClientTrace{
		GetConn: func(string) {
			v.cancelIfCallerLeft() // A retry would begin new work.
			a.change(func() {
				a.dialled = true
				if a.once && !a.connected.IsZero() && time.Since(a.connected) > staleTime {
					v.response.abort(errNoAnswer)
				}
			})
		},
		GotConn: func(info httptrace.GotConnInfo) {
			a.change(func() { a.connected = time.Now() })
			if info.WasIdle && v.response.isAbortedBy(errNoAnswer) {
				_ = info.Conn.Close() // The transport would write to it before it notices the abort.
			}
		},
		GotFirstResponseByte: func() { a.change(func() { a.once = false }) },
	}
}

// neverSent is the default of lb_retry_match. Caddy retries a failed dial anyway, so this adds failed handshakes.
type neverSent struct{}

// MatchWithError implements [caddyhttp.RequestMatcherWithError].
func (neverSent) MatchWithError(r *http.Request) (matches bool, _ error) {
	if v := visitOf(r); v != nil {
		a := &v.attempt
		a.change(func() { matches = a.dialled && a.connected.IsZero() })
	}
	return matches, nil
}
