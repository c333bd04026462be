package requestlock

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// maxIdle is below the keep-alive timeouts of back ends, which begin at one second.
const maxIdle = 500 * time.Millisecond

var errNoAnswer = errors.New("the back end got the request and did not answer; it is not sent again")

// attempt is what the transport has reported since a request got its upstream. Not every transport reports.
type attempt struct {
	mu sync.Mutex
	// once reports whether the request must not be sent twice. It ends with the first byte of an answer.
	once bool
	// hasBody reports whether the request has a body, so the transport cannot move it to another connection.
	hasBody bool
	// h2c reports whether the transport speaks HTTP/2 without TLS.
	h2c bool
	// dialled is set when the transport looks for a connection, and connected when it has one for the request.
	dialled, connected bool
	// http1 reports whether that connection speaks HTTP/1.
	http1 bool
}

func (a *attempt) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *attempt) begin(p *Proxy, r *http.Request) {
	a.change(func() {
		a.once, a.hasBody, a.h2c = p.defaultRetries, r.Body != nil && r.Body != http.NoBody, p.speaksH2C()
		a.dialled, a.connected, a.http1 = false, false, false
	})
}

func (a *attempt) hasConnected() (connected bool) {
	a.change(func() { connected = a.connected })
	return connected
}

// mustNotRepeat reports whether a back end may have the request, which is to be sent only once.
func (a *attempt) mustNotRepeat() (sent bool) {
	a.change(func() { sent = a.once && a.connected })
	return sent
}

// trace follows the attempts of a visit. It also stops Go's transport, which by itself sends a GET again
// whenever a reused HTTP/1 connection fails. With HTTP/2 it repeats only what the back end has declined.
//
// The transport does that because the back end's keep-alive timeout may just have closed the connection, which
// looks the same as a crash. So a request that it could repeat avoids the connections that have idled that long.
func (v *visit) trace() *httptrace.ClientTrace {
	a := &v.attempt
	return &httptrace.ClientTrace{
		GetConn: func(string) {
			v.cancelIfCallerLeft() // A retry would begin new work.
			a.change(func() {
				a.dialled = true
				if a.once && a.http1 {
					v.response.abort(errNoAnswer)
				}
			})
		},
		GotConn: func(info httptrace.GotConnInfo) {
			a.change(func() {
				http1 := !a.h2c && !hasNegotiatedHTTP2(info.Conn)
				switch {
				case http1 && v.response.isAbortedBy(errNoAnswer):
					_ = info.Conn.Close() // The transport would write to it before it notices the abort.
				case http1 && a.once && !a.hasBody && info.IdleTime > maxIdle:
					_ = info.Conn.Close() // The transport takes another, because it can write nothing.
				default:
					a.connected, a.http1 = true, http1
				}
			})
		},
		GotFirstResponseByte: func() { a.change(func() { a.once = false }) },
	}
}

func hasNegotiatedHTTP2(conn net.Conn) bool {
	secure, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2"
}

// neverSent is the default of lb_retry_match. Caddy retries a failed dial anyway, so this adds failed handshakes.
type neverSent struct{}

// MatchWithError implements [caddyhttp.RequestMatcherWithError].
func (neverSent) MatchWithError(r *http.Request) (matches bool, _ error) {
	if v := visitOf(r); v != nil {
		a := &v.attempt
		a.change(func() { matches = a.dialled && !a.connected })
	}
	return matches, nil
}
