package lockapi

import (
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// parameters lists what each method accepts.
var parameters = map[string][]string{
	http.MethodPost:   {"key", "lease", "wait", "name", "limit", "shared", anyParameter, "take", "note", "monitor"},
	http.MethodPatch:  {"key", "token", "lease"},
	http.MethodDelete: {"key", "token"},
	http.MethodGet:    {"key"},
	http.MethodHead:   {"key"},
}

// request is a parsed HTTP request. A parameter that it leaves out is zero.
type request struct {
	method         string
	key            string
	lease, wait    time.Duration
	name, note     string
	monitor        wire.Monitor
	limit          uint32
	shared         bool
	token          uint64
	idempotencyKey string
	accessToken    string
	// members are the keys of a pool, of which the request wants take. key is then the name of the pool.
	members []string
	take    int
	// crowdedOut reports whether the request may not wait for lack of memory. Its session is not kept.
	crowdedOut bool
	// given has a bit for each of the method's parameters that was set.
	given uint
}

// parseRequest parses a request whose URL was sent before any rewrite. Only GET and HEAD may lack a
// key. Every error is a [problem].
func parseRequest(r *http.Request, sent *url.URL) (q *request, err error) {
	if parameters[r.Method] == nil {
		return nil, newProblem(http.StatusMethodNotAllowed, codeMalformed, "the method %.20q is not allowed; use POST to acquire, PATCH to renew, DELETE to release or GET to query", r.Method)
	}
	q = &request{method: r.Method, accessToken: accessToken(r.Header)}
	if q.key, err = keyInPath(sent, r.URL); err != nil {
		return nil, err
	}
	if err := readFields(r, q.set); err != nil {
		return nil, err
	}
	if values := r.Header["Idempotency-Key"]; values != nil && r.Method == http.MethodPost {
		if q.idempotencyKey = strings.Trim(values[0], `" `); q.idempotencyKey == "" || len(values) > 1 {
			return nil, invalid(codeMalformed, "Idempotency-Key is empty or repeated; send one value that is unique to this acquire, such as a UUID")
		}
	}
	if err := q.checkMembers(); err != nil {
		return nil, err
	}
	return q, q.check()
}

// accessToken returns the bearer token, or "". Other schemes belong to handlers in front of this one.
func accessToken(header http.Header) string {
	scheme, token, _ := strings.Cut(header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	if token = strings.TrimSpace(token); !wire.IsAccessToken(token) {
		// The protocol cannot carry it. The node denies an unknown token in its place, or ignores it
		// if there are no rules.
		return rand.Text()
	}
	return token
}

// set parses one parameter.
func (q *request) set(name, value string) (err error) {
	known := parameters[q.method]
	i := slices.Index(known, name)
	if i < 0 {
		return invalid(codeMalformed, "unknown parameter %.60q; %s takes %s", name, q.method, strings.Join(known, ", "))
	}
	if q.given&(1<<i) != 0 && name != anyParameter {
		return invalid(codeMalformed, "the parameter %s is repeated; pass it once", name)
	}
	q.given |= 1 << i
	code := codeMalformed
	switch name {
	case "key":
		code, err = wire.CodeBadKey, q.setKey(value)
	case anyParameter:
		code, err = wire.CodeBadKey, q.addMembers(value)
	case "take":
		q.take, err = parseTake(value)
	case "lease":
		code = wire.CodeBadLease
		q.lease, err = parseLease(value)
	case "wait":
		code = wire.CodeBadWait
		q.wait, err = parseWait(value)
	case "limit":
		code = wire.CodeBadLimit
		q.limit, err = parseLimit(value)
	case "shared":
		code = wire.CodeBadLimit
		q.shared, err = parseBool(value)
	case "token":
		q.token, err = parseToken(value)
	case "name":
		q.name = value
	case "note":
		q.note, err = value, wire.CheckNote(value)
	case "monitor":
		q.monitor, err = parseMonitor(value)
	}
	if err != nil {
		return invalid(code, "invalid %s %.60q: %v", name, value, err)
	}
	return nil
}

func (q *request) setKey(key string) error {
	switch {
	case key == "":
		return errors.New("it is empty; name a key such as deploy/prod")
	case q.key != "" && q.key != key:
		return errors.New("the path names another key; pass only one")
	}
	q.key = key
	return nil
}

// check verifies the key, and that the parameters are complete and agree.
func (q *request) check() error {
	switch {
	case q.method != http.MethodGet && q.method != http.MethodHead && q.key == "":
		return invalid(wire.CodeBadKey, "the key is missing; append it to the path, or pass it as ?key=")
	case len(q.key) > wire.MaxKey:
		return invalid(wire.CodeBadKey, "the key has %d bytes; use at most %d", len(q.key), wire.MaxKey)
	case strings.ContainsAny(q.key, "\x00\r\n"):
		return invalid(wire.CodeBadKey, "the key %.60q has a line break or NUL in it; remove that", q.key)
	case q.shared && q.limit != 0:
		return invalid(wire.CodeBadLimit, "shared allows any number of holders, and limit only some; pass one of them")
	case q.monitor != 0 && q.members != nil:
		return invalid(codeMalformed, "monitor needs the same key in every run, and any takes one of several; pass one of them")
	case q.token == 0 && (q.method == http.MethodPatch || q.method == http.MethodDelete):
		return invalid(codeMalformed, "token is missing; pass the token that POST returned")
	case q.lease == 0 && q.method == http.MethodPatch:
		// A default could shorten the lease under a holder that counts on its old length.
		return invalid(wire.CodeBadLease, "lease is missing; pass the new lease, such as lease=30s")
	}
	return nil
}

// holders returns the limit as the protocol has it.
func (q *request) holders() uint32 {
	if q.shared {
		return wire.Unlimited
	}
	return q.limit
}

// parseDuration parses a duration with units, or a number of seconds. It rounds up to the
// millisecond, as the protocol does.
func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text) // The usual forms, which need no cleaning up.
	if err != nil {
		if seconds, notNumber := strconv.ParseFloat(input.Word(text), 64); notNumber == nil {
			text = strconv.FormatFloat(seconds, 'f', 9, 64) + "s"
		}
		d, err = input.Duration(text)
	}
	switch {
	case err != nil:
		return 0, err
	case d < 0, d > wire.MaxWait:
		return 0, errors.New("it is negative or over 68 years; write a duration such as 30s")
	}
	return (d + time.Millisecond - 1).Truncate(time.Millisecond), nil
}

func parseLease(text string) (time.Duration, error) {
	lease, err := parseDuration(text)
	if err == nil && lease == 0 {
		return 0, errors.New("write at least 1ms, such as 30s")
	}
	return lease, err
}

// parseWait takes 0 for a try, unlike the protocol, because a computed wait can run down to 0.
func parseWait(text string) (time.Duration, error) {
	switch strings.ToLower(input.Word(text)) {
	case "try":
		return wire.Try, nil
	case "forever":
		return wire.Forever, nil
	}
	return parseDuration(text)
}

func parseLimit(text string) (uint32, error) {
	limit, err := input.Number(text)
	if err != nil && !errors.Is(err, input.ErrNoNumber) {
		return 0, err
	}
	if err != nil || limit < 1 || limit > wire.MaxLimit {
		return 0, errors.New("write a whole number from 1 to 1000000, or pass shared for any number")
	}
	return uint32(limit), nil
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(input.Word(text)) {
	case "true", "1", "yes", "on":
		return true, nil
	case "false", "0", "no", "off":
		return false, nil
	}
	return false, errors.New("write true or false")
}

func parseToken(text string) (uint64, error) {
	// jq without -r leaves the quotes.
	token, err := strconv.ParseUint(input.Word(text), 10, 64)
	if err != nil || token == 0 {
		return 0, errors.New("pass the digits that POST returned, and keep them in a string, because a float rounds them")
	}
	return token, nil
}
