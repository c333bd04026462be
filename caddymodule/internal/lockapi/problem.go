package lockapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// codeMalformed is the code of a bad request that the protocol has no other code for.
const codeMalformed wire.Code = "malformed"

// statusCallerLeft is what Caddy logs for a request whose caller has hung up.
const statusCallerLeft = 499

// problem is an error in the format of RFC 9457.
type problem struct {
	Title  string    `json:"title"`
	Status int       `json:"status"`
	Code   wire.Code `json:"code"`
	Detail string    `json:"detail"`
	// state is set if an acquire has failed and the caller may query the key.
	*state
	// retryAfter is in seconds.
	retryAfter int
}

func newProblem(status int, code wire.Code, format string, args ...any) *problem {
	return &problem{Title: http.StatusText(status), Status: status, Code: code, Detail: fmt.Sprintf(format, args...)}
}

func invalid(code wire.Code, format string, args ...any) *problem {
	return newProblem(http.StatusBadRequest, code, format, args...)
}

func exiting() *problem {
	return newProblem(http.StatusServiceUnavailable, wire.CodeNotReady, "this server is stopping; try again, with the same Idempotency-Key if the request has one")
}

func (p *problem) Error() string { return p.Detail }

// refusals explains the node's codes.
var refusals = map[wire.Code]struct {
	status int
	detail string
}{
	wire.CodeNotHeld:        {http.StatusConflict, "the key is free: the lease has expired, or the lock was already released"},
	wire.CodeTaken:          {http.StatusConflict, "another token holds the key: this one has expired, was already released, or is wrong"},
	wire.CodeBadKey:         {http.StatusBadRequest, "the key is longer than the server's max_key_bytes; use a shorter one"},
	wire.CodeBadLease:       {http.StatusBadRequest, "the lease is longer than the max_lease of the server or of this client; pass a shorter lease, and renew it"},
	wire.CodeBadLimit:       {http.StatusBadRequest, "an access rule fixes another number of holders for this key; pass that number as limit"},
	wire.CodeTooManyKeys:    {http.StatusTooManyRequests, "the limit on keys is reached; try again later"},
	wire.CodeTooManyWaiters: {http.StatusTooManyRequests, "the limit on waiters is reached; try again later"},
	wire.CodeTooManyConns:   {http.StatusTooManyRequests, "this client has reached its limit on connections, and each open request is one; try again later"},
	wire.CodeDenied:         {http.StatusForbidden, "the access rules do not allow this client this request"},
	wire.CodeRevoked:        {http.StatusForbidden, "the client certificate was revoked"},
}

// refusal returns the problem for a code. A later release may send one that is unknown here.
func refusal(code wire.Code) *problem {
	known := refusals[code]
	return newProblem(cmp.Or(known.status, http.StatusServiceUnavailable), code, "%s", cmp.Or(known.detail, "the node rejected the request"))
}

// explainLimit adds the causes of a refused acquire that depend on its limit. The protocol does not
// tell them apart.
func explainLimit(err error, q *request) error {
	if p, ok := errors.AsType[*problem](err); ok && p.Code == wire.CodeBadLimit && q.idempotencyKey != "" {
		p.Detail += ". Or this Idempotency-Key was sent with another limit; repeat limit and shared, or use a new Idempotency-Key"
	}
	return err
}

// explain adds to a refusal what the node's code does not tell.
func (h *Handler) explain(err error, r *http.Request) error {
	switch p, ok := errors.AsType[*problem](err); {
	case !ok:
	case p.Detail == refusals[wire.CodeBadLease].detail:
		p.Detail += fmt.Sprintf(". This node allows %s, unless the client's quota is lower", durations.Text(h.MaxLease))
	case p.Status == http.StatusUnauthorized && r.Header.Get("Authorization") != "" && accessToken(r.Header) == "":
		p.Detail = "the Authorization header does not begin with Bearer; send Authorization: Bearer and an access token"
	}
	return err
}

// writeProblem answers with an error. One that is not a problem means that no node has answered.
func writeProblem(w http.ResponseWriter, err error) {
	p, ok := errors.AsType[*problem](err)
	if !ok {
		p = newProblem(http.StatusServiceUnavailable, wire.CodeNotReady, "no active node answered: %v; try again", err)
	}
	switch p.Status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusMethodNotAllowed:
		w.Header().Set("Allow", "GET, HEAD, POST, PATCH, DELETE")
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		p.retryAfter = 1 // Soon enough for a waiter to keep its place.
	}
	if p.retryAfter != 0 {
		w.Header().Set("Retry-After", strconv.Itoa(p.retryAfter))
	}
	_ = writeJSON(w, p.Status, "application/problem+json", p)
}

// writeJSON writes a whole response.
func writeJSON(w http.ResponseWriter, status int, contentType string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return writeBody(w, status, contentType, append(body, '\n'))
}

func writeBody(w http.ResponseWriter, status int, contentType string, body []byte) error {
	header := w.Header()
	header["Content-Type"] = []string{contentType}
	header["Content-Length"] = []string{strconv.Itoa(len(body))}
	w.WriteHeader(status)
	_, err := w.Write(body)
	return err
}
