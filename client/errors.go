package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Errors to match with [errors.Is]. For details, use [errors.As] with [*HeldError],
// [*RefusedError], [*NotHeldError], [*LostError] or [*UnavailableError].
//
// An operation whose context ends returns an error that matches the context's error. It also
// matches ErrUnavailable if the client had no usable connection at that moment.
var (
	// ErrTimeout means that the key was not granted within the wait. The acquire holds nothing and
	// has left the queue.
	ErrTimeout = errors.New("not granted within the wait")
	// ErrHeld means that other holders or earlier waiters kept an acquire from its key. It matches
	// the same errors as ErrTimeout, and reads better after TryAcquire.
	ErrHeld = errors.New("the key is held")
	// ErrHeldTooLong is the Reason of a LostError if the lock reached the time of WithAtMost.
	ErrHeldTooLong = errors.New("held for too long")
	// ErrNotHeld means that the token does not hold the key, or no longer does.
	ErrNotHeld = errors.New("lock not held")
	// ErrTaken means that another token holds the key. Such an error also matches ErrNotHeld.
	ErrTaken = errors.New("key taken by another token")
	// ErrLost means that a lock ended before its release, because its lease expired, the server
	// reported it as not held, it reached the time of WithAtMost, or a copy of the process has it.
	ErrLost = errors.New("lock lost")
	// ErrLeaseOver is the Reason of a LostError if the lease expired by the client's own clock
	// before a server confirmed a renewal, or if only the time of WithMargin was left of it.
	ErrLeaseOver = errors.New("lease ran out")
	// ErrCopied is the Reason of a LostError if the lock belongs to another process that was restored
	// from the same snapshot.
	ErrCopied = errors.New("a copy of this process has the lock")
	// ErrReleased means that a lock was released or detached.
	ErrReleased = errors.New("lock released")
	// ErrUnavailable means that the client could not reach an active server.
	ErrUnavailable = errors.New("no lock server available")
	// ErrRefused means that the server refused the request and changed nothing.
	ErrRefused = errors.New("refused by the lock server")
	// ErrLeaseTooShort means that an acquire gave up, because five grants in a row ran out before a server
	// confirmed them. The lease, less its margin, must cover two round trips. The acquire holds nothing.
	ErrLeaseTooShort = errors.New("lease too short")
	// ErrClosed means that the client was closed before or during the operation.
	ErrClosed = errors.New("lock client closed")
)

// Code is the server's reason in a [RefusedError] or a [NotHeldError]. A RefusedError also matches
// its code with [errors.Is]. Newer servers may send other codes.
type Code = wire.Code

// The codes, which docs/reference/protocol.md explains.
const (
	CodeNotHeld        = wire.CodeNotHeld
	CodeTaken          = wire.CodeTaken
	CodeBadLease       = wire.CodeBadLease
	CodeBadLimit       = wire.CodeBadLimit
	CodeBadWait        = wire.CodeBadWait
	CodeBadKey         = wire.CodeBadKey
	CodeNeedHello      = wire.CodeNeedHello
	CodeClientInUse    = wire.CodeClientInUse
	CodeTooManyKeys    = wire.CodeTooManyKeys
	CodeTooManyWaiters = wire.CodeTooManyWaiters
	CodeTooManyConns   = wire.CodeTooManyConns
	CodeNotReady       = wire.CodeNotReady
	CodeDenied         = wire.CodeDenied
	CodeRevoked        = wire.CodeRevoked
	CodeQueueFull      = wire.CodeQueueFull
)

// NotHeldError reports that a token does not hold its key. It matches [ErrNotHeld], and also
// [ErrTaken] if the key has another holder.
type NotHeldError struct {
	Key   string
	Token uint64
	// Code is CodeNotHeld if the key is free, or CodeTaken if other tokens hold it.
	Code Code
}

func (e *NotHeldError) Error() string {
	if e.Code == wire.CodeTaken {
		return fmt.Sprintf("key %q is held by another token, not by %d", e.Key, e.Token)
	}
	return fmt.Sprintf("key %q is not held by token %d: its lease ran out, or it was released", e.Key, e.Token)
}

// Is reports whether target is ErrNotHeld, or ErrTaken if that is the reason.
func (e *NotHeldError) Is(target error) bool {
	return target == ErrNotHeld || target == ErrTaken && e.Code == wire.CodeTaken
}

// RefusedError reports that the server refused a request, or that the client did not send a request
// that every server would refuse. It matches [ErrRefused] and wraps Code.
type RefusedError struct {
	// Op is the request's letter in the protocol: A, R, K, C or Q, or W for [Client.Holder]. If the
	// server refused the client itself, Op is H and Key is empty.
	Op   wire.Op
	Key  string
	Code Code
	// localReason is set if the client refused the request without sending it.
	localReason string
	// detail, if set, replaces the entry of refusalTexts.
	detail string
	// sharedOnly reports whether the access rules would allow a shared lock.
	sharedOnly bool
	// advice, if set, follows the explanation and the code.
	advice string
}

// atLeastTooLong is a detail of a bad-lease refusal.
const atLeastTooLong = "the at-least time exceeds the max_lease of the server or of this client's quota"

// ownLockDenied is the detail if the server denies the renewal or release of the client's own lock.
const ownLockDenied = "the client's credentials have expired, or its access rules have changed"

// checkPrefix is the likely remedy for a denied acquire. The server's reply does not name the rule.
const checkPrefix = "; check the key's prefix: a team's keys usually begin with its name, as in TEAM/KEY"

var refusalTexts = map[wire.Code]string{
	wire.CodeBadLease:       "the lease exceeds the max_lease of the server or of this client's quota",
	wire.CodeBadLimit:       "the limit of holders is not the one that the access rules fix for the key",
	wire.CodeBadWait:        "the wait is invalid",
	wire.CodeBadKey:         "the key is invalid or longer than the server's max_key_bytes",
	wire.CodeTooManyKeys:    "the key limit of this client or of the server is reached",
	wire.CodeTooManyWaiters: "the waiter limit of the key, of this client or of the server is reached",
	wire.CodeTooManyConns:   "the connection limit of this client's quota or fair share is reached",
	wire.CodeQueueFull:      "the queue is as long as the acquire allows",
	wire.CodeDenied:         "its access rules do not allow it",
	wire.CodeRevoked:        "the client certificate was revoked",
}

func (e *RefusedError) Error() string {
	if e.localReason != "" {
		return e.localReason
	}
	if e.Op == wire.OpHello && e.Code == wire.CodeDenied {
		return "refused by the lock server: the access token is unknown or has expired (denied)"
	}
	if e.Code == wire.CodeDenied && e.detail == "" && (e.Op == wire.OpRelease || e.Op == wire.OpKeep) {
		return "refused by the lock server: its access rules do not allow it; " +
			`another client's lock requires the "release" right (denied)` + e.advice
	}
	if text := e.explanation(); text != "" {
		return fmt.Sprintf("refused by the lock server: %s (%s)%s", text, string(e.Code), e.advice)
	}
	return "refused by the lock server: " + string(e.Code)
}

func (e *RefusedError) explanation() string { return cmp.Or(e.detail, refusalTexts[e.Code]) }

// Is reports whether target is ErrRefused, or ErrRemoved after a removal.
func (e *RefusedError) Is(target error) bool {
	if target == ErrRemoved {
		return e.detail == removedByOperator
	}
	if target == settings.ErrSharedOnly {
		return e.sharedOnly
	}
	return target == ErrRefused
}

// Unwrap returns the code.
func (e *RefusedError) Unwrap() error { return e.Code }

// UnavailableError lists the last failure of each address when no server was usable. It matches
// [ErrUnavailable] and wraps every element of Addrs. If a server refused the client's access token
// or certificate, it therefore also matches [ErrRefused], and [CodeDenied] or [CodeRevoked].
type UnavailableError struct {
	Addrs []AddrError
}

// AddrError is the last failure of one address.
type AddrError struct {
	Addr string
	Err  error
}

func (e AddrError) Error() string { return e.Addr + ": " + e.Err.Error() }

// Unwrap returns the address's error.
func (e AddrError) Unwrap() error { return e.Err }

func (e *UnavailableError) Error() string {
	texts := make([]string, len(e.Addrs))
	for i, addr := range e.Addrs {
		texts[i] = addr.Error()
	}
	if e.refused() { // This is no outage, so the text must not suggest one.
		return strings.Join(texts, "; ")
	}
	return "no lock server available: " + strings.Join(texts, "; ")
}

// refused reports whether a server refused the client's credentials.
func (e *UnavailableError) refused() bool {
	return slices.ContainsFunc(e.Addrs, func(addr AddrError) bool { return refusesClient(addr.Err) })
}

// Is reports whether target is ErrUnavailable.
func (e *UnavailableError) Is(target error) bool { return target == ErrUnavailable }

// Unwrap returns the errors of the addresses.
func (e *UnavailableError) Unwrap() []error {
	errs := make([]error, len(e.Addrs))
	for i, addr := range e.Addrs {
		errs[i] = addr
	}
	return errs
}

// isContextError reports whether err stems from a cancelled or expired context.
func isContextError(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// hideContextError keeps a transport error from matching a context error, which callers would
// mistake for the end of their own context.
func hideContextError(err error) error {
	if isContextError(err) {
		return errors.New(err.Error())
	}
	return err
}

// checkKey refuses a key that the protocol cannot carry.
func checkKey(op wire.Op, key string) error {
	reason := ""
	switch {
	case key == "":
		reason = `the key is empty; write a name such as "reports/daily"`
	case len(key) > wire.MaxKey:
		reason = fmt.Sprintf("the key is %d bytes long; the limit is %d", len(key), wire.MaxKey)
	default:
		for i := range len(key) {
			if b := key[i]; b == 0 || b == '\r' || b == '\n' {
				reason = fmt.Sprintf("byte %d of the key is %q; a key must not contain NUL, CR or LF", i, b)
				break
			}
		}
	}
	if reason == "" {
		return nil
	}
	return &RefusedError{Op: op, Key: key[:min(len(key), wire.MaxKey)], Code: wire.CodeBadKey, localReason: reason}
}
