package operator

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// lostAnswer marks an error that does not say what the server has done with a request.
type lostAnswer struct {
	// error is the failure for a request that changes nothing, or was never sent.
	error
	// cause is what has happened to the connection.
	cause error
}

func (e lostAnswer) Unwrap() error { return e.error }

// change is like do for a request that changes something. It has no timeout, because a paused node still
// gives the true result. If the request was sent and its answer is lost, the error ends with doubt, which says
// what may have happened and how to find out.
//
// That error does not have the exit code of an unreachable server, because scripts retry on it.
func (a *adminClient) change(ctx context.Context, method, path string, query url.Values, into any, doubt string) error {
	if err := a.locate(ctx); err != nil { // Its own requests must not count as sent.
		return err
	}
	var sent atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }})
	err := a.do(traced, method, path, query, into)
	if err == nil || !sent.Load() {
		return err
	}

	if ctx.Err() != nil { // The caller reports only the signal.
		a.sys.PrintStderr("caddy at " + a.address + " has not answered yet, so " + doubt)
		return err
	}
	if lost, ok := errors.AsType[lostAnswer](err); ok && !isRejectedUnread(lost.cause) {
		return cli.ExitErrorf(cli.ExitOther, "no answer from caddy at %s (%s), so %s", a.address, lost.cause.Error(), doubt)
	}
	return err
}

// isRejectedUnread reports whether the other side cannot have read the request, because it does not speak HTTP
// or has rejected the TLS handshake. With TLS 1.3, a client learns of that only after it has written.
func isRejectedUnread(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return isNotHTTP(err) || (ok && op.Op == "remote error")
}
