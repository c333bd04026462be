package requestlock

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/outlier"
)

// reverse_proxy sets these placeholders when a back end has answered.
const (
	statusPlaceholder  = "http.reverse_proxy.status_code"
	latencyPlaceholder = "http.reverse_proxy.upstream.latency"
)

// failureStatuses is the default of unhealthy_status.
var failureStatuses = []int{http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// attempt is one try of a request at one upstream. It reports its result to the judge once.
type attempt struct {
	choice   *choice
	addr     string
	began    time.Time
	replacer *caddy.Replacer
	reported atomic.Bool
	// dialled is set when the transport looks for a connection, and connected when it has one. Not every
	// transport says so.
	dialled, connected atomic.Bool
	// overdue is the time from which a failure of the connection means read_timeout, or nil.
	overdue atomic.Pointer[time.Time]
}

// attemptKey is the context key of a request's latest attempt.
type attemptKey struct{}

// attemptOf returns the latest attempt of r, or nil. r is reverse_proxy's own copy, which all attempts share.
func attemptOf(r *http.Request) *attempt {
	a, _ := r.Context().Value(attemptKey{}).(*attempt)
	return a
}

func beginAttempt(c *choice, addr string, r *http.Request) *attempt {
	a := &attempt{choice: c, addr: addr, began: time.Now(), replacer: replacerOf(r)}
	if status, ok := a.status(); ok {
		a.replacer.Set(statusPlaceholder, earlierStatus(status))
	}
	setContext(r, httptrace.WithClientTrace(context.WithValue(r.Context(), attemptKey{}, a), &httptrace.ClientTrace{
		GetConn: func(string) { a.dialled.Store(true) },
		GotConn: func(info httptrace.GotConnInfo) {
			a.connected.Store(true)
			a.startReadTimeout(info)
		},
	}))
	return a
}

// earlierStatus marks the status of another reverse_proxy or attempt, which header_up may still read.
type earlierStatus int

// status returns the status of the back end's answer, if it has answered.
func (a *attempt) status() (status int, answered bool) {
	value, _ := a.replacer.Get(statusPlaceholder)
	status, answered = value.(int)
	return status, answered
}

// reportAnswer tells the judge how the back end has answered, if it has. a may be nil.
func (a *attempt) reportAnswer() {
	if a == nil {
		return
	}
	status, answered := a.status()
	if answered && a.isBadAnswer(status) {
		a.report(outlier.Failed)
	} else if answered {
		a.report(outlier.Succeeded)
	}
}

func (a *attempt) isBadAnswer(status int) bool {
	_, passive := a.choice.proxy.checks()
	value, _ := a.replacer.Get(latencyPlaceholder)
	latency, _ := value.(time.Duration)
	switch {
	case passive.UnhealthyLatency > 0 && latency >= time.Duration(passive.UnhealthyLatency):
		return true
	case len(passive.UnhealthyStatus) == 0:
		return slices.Contains(failureStatuses, status)
	}
	return slices.ContainsFunc(passive.UnhealthyStatus, func(bad int) bool { return caddyhttp.StatusCodeMatches(status, bad) })
}

// reportFailure tells the judge that reverse_proxy has given up the attempt, unless the caller is to blame. a may
// be nil.
func (a *attempt) reportFailure(r *http.Request) {
	a.reportAnswer()
	v := visitOf(r)
	switch {
	case a == nil, r.Context().Err() != nil:
	case v != nil && v.body().isBroken():
	case a.connected.Load():
		a.report(outlier.Failed)
	default:
		a.report(outlier.Unreachable)
	}
}

// reportEnd tells the judge about a request's last attempt, given the error of its handlers. a may be nil.
func (a *attempt) reportEnd(r *http.Request, err error) {
	failure, _ := errors.AsType[caddyhttp.HandlerError](err)
	if failure.StatusCode == http.StatusBadGateway || failure.StatusCode == http.StatusGatewayTimeout {
		a.reportFailure(r)
	} else {
		a.reportAnswer()
	}
}

// answerReporter runs first in handle_response, where another reverse_proxy could replace the placeholders.
type answerReporter struct{}

func (answerReporter) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	if v := visitOf(r); v != nil {
		v.response.attempt.Load().reportAnswer()
	}
	if a := arrivalOf(r); a != nil {
		a.withoutSlot.reportAnswer()
	}
	return next.ServeHTTP(w, r)
}

// neverSent is the default of lb_retry_match. Caddy retries a failed dial anyway, so this adds failed handshakes.
type neverSent struct{}

// MatchWithError implements [caddyhttp.RequestMatcherWithError].
func (neverSent) MatchWithError(r *http.Request) (bool, error) {
	return attemptOf(r).wasNeverSent(), nil
}

func (a *attempt) wasNeverSent() bool { return a != nil && a.dialled.Load() && !a.connected.Load() }
