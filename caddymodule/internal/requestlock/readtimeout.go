package requestlock

import (
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

// stopResendsAfterTimeouts ends a request that has outlasted read_timeout. On a reused HTTP/1 connection, Go takes
// that timeout for a close and sends a GET again, so the back end would run it twice in one slot.
//
// Reliance: Go's transport calls its Proxy function before each resend. See
// TestRequestThatHasReachedABackEndIsNotSentAgain.
func (p *Proxy) stopResendsAfterTimeouts() {
	t, ok := p.handler.Transport.(*reverseproxy.HTTPTransport)
	if !ok || !p.defaultRetries || t.ReadTimeout <= 0 || !slices.Contains(t.Versions, "1.1") {
		return
	}

	p.readTimeout = time.Duration(t.ReadTimeout)
	forwardProxy := t.Transport.Proxy
	t.Transport.Proxy = func(r *http.Request) (*url.URL, error) {
		if attemptOf(r).hasTimedOut() {
			return nil, os.ErrDeadlineExceeded
		}
		return forwardProxy(r)
	}
}

// startReadTimeout gives the attempt the whole read_timeout. Caddy would count the connection's idle time too.
func (a *attempt) startReadTimeout(info httptrace.GotConnInfo) {
	timeout := a.choice.proxy.readTimeout
	if timeout == 0 {
		return
	}
	if _, isTCP := info.Conn.LocalAddr().(*net.TCPAddr); !isTCP {
		return // Caddy applies read_timeout only to TCP.
	}

	now := time.Now()
	if info.WasIdle {
		_ = info.Conn.SetReadDeadline(now.Add(timeout)) // The transport notices a closed connection by itself.
	}
	overdue := now.Add(timeout - timeout/10) // Caddy's read may have begun a moment ago.
	a.overdue.Store(&overdue)
}

// hasTimedOut reports whether the attempt has had its connection for about read_timeout. a may be nil.
func (a *attempt) hasTimedOut() bool {
	if a == nil {
		return false
	}
	overdue := a.overdue.Load()
	return overdue != nil && time.Now().After(*overdue)
}
