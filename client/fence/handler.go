package fence

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Header is the HTTP header that carries a fencing token, as a decimal from 1 to [MaxToken].
const Header = "Fencing-Token"

// ModeHeader is the HTTP header that gives the kind of the token's lock: "shared", or "exclusive",
// which is the default. Only [SharedHandler] reads it.
const ModeHeader = "Fencing-Mode"

// SetHeader sets the fencing token of an exclusive lock in h, replacing any existing one.
func SetHeader(h http.Header, token uint64) {
	h.Set(Header, strconv.FormatUint(token, 10))
	h.Del(ModeHeader)
}

// SetSharedHeader is [SetHeader] for the token of a shared lock.
func SetSharedHeader(h http.Header, token uint64) {
	SetHeader(h, token)
	h.Set(ModeHeader, "shared")
}

// FromHeader returns the fencing token in h. If the header is missing, repeated or invalid, the
// error matches [ErrBadToken].
func FromHeader(h http.Header) (uint64, error) {
	values := h.Values(Header)
	switch len(values) {
	case 0:
		return 0, fmt.Errorf("%w: the request has no %s header", ErrBadToken, Header)
	case 1:
		return ParseToken(values[0])
	default:
		return 0, fmt.Errorf("%w: the request has %d %s headers", ErrBadToken, len(values), Header)
	}
}

// Handler runs next under guard, with the token from the request's header and the name that
// resource returns. Use it for handlers that write. Put it behind authentication, because a caller
// that can send any token can lock out all others.
//
// A missing or invalid token gets 400 Bad Request. A stale token gets 412 Precondition Failed; 409
// Conflict would invite a retry, which cannot succeed without the lock. Any other guard error gets
// 503 Service Unavailable. In these cases next does not run, and the body is one sentence that
// reveals no other holder's token.
//
// The response of next is buffered until the guard returns. If the guard fails after next has run,
// for example in a commit, Handler panics with [http.ErrAbortHandler]. The caller then gets no
// response and cannot mistake the write for a success. A response that next flushes, or that
// exceeds 64 KiB, is streamed without a Content-Length, so the caller sees an abort as a read
// error. An HTTP/1.0 caller could not detect that, so its response is always buffered.
func Handler(guard Guard, resource func(*http.Request) string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, err := FromHeader(r.Header)
		if err != nil {
			reject(w, err)
			return
		}
		ran := false
		response := &bufferedResponse{ResponseWriter: w, request: r}
		err = guard.Do(resource(r), token, func() error {
			ran = true
			next.ServeHTTP(response, r)
			return nil
		})
		switch {
		case err == nil:
			_ = response.send() // a broken connection does not undo the write
		case ran:
			panic(http.ErrAbortHandler)
		default:
			reject(w, err)
		}
	})
}

// SharedHandler is like [Handler], but checks a request from [SetSharedHeader] with DoShared, so
// next may run concurrently for one resource. An invalid [ModeHeader] gets 400 Bad Request.
//
// Handler treats every token as exclusive, so that a caller cannot make next run concurrently in a
// service that does not expect it.
func SharedHandler(guard SharedGuard, resource func(*http.Request) string, next http.Handler) http.Handler {
	exclusive, shared := Handler(guard, resource, next), Handler(asShared{guard}, resource, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch strings.Join(r.Header.Values(ModeHeader), ",") {
		case "", "exclusive":
			exclusive.ServeHTTP(w, r)
		case "shared":
			shared.ServeHTTP(w, r)
		default:
			http.Error(w, "the Fencing-Mode header must be either shared or exclusive", http.StatusBadRequest)
		}
	})
}

// asShared is a Guard that treats every token as shared.
type asShared struct{ guard SharedGuard }

func (s asShared) Do(resource string, token uint64, fn func() error) error {
	return s.guard.DoShared(resource, token, fn)
}

func reject(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, ErrBadToken):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, ErrStale):
		http.Error(w, "stale fencing token: the lock has passed to a later holder", http.StatusPreconditionFailed)
	default:
		http.Error(w, "the fencing token could not be checked", http.StatusServiceUnavailable)
	}
}
