package election_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

// refusal is the answer of a server to the hello, or else to every request for a key.
type refusal struct {
	code  client.Code
	hello bool
}

func (r refusal) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		reply := lines.Text()
		head, _, _ := strings.Cut(reply, " ")
		switch op, tag := head[:1], head[1:]; {
		case op == "H" && r.hello:
			reply = fmt.Sprintf("E H %s -", string(r.code))
		case op == "H":
			reply = "H lock/1 active - 1"
		case op == "C":
			reply = fmt.Sprintf("C%s %s k", tag, strings.Fields(reply)[1])
		case strings.Contains(reply, " 0 can "):
			reply = fmt.Sprintf("F%s monitor", tag)
		case strings.HasSuffix(reply, " k"):
			reply = fmt.Sprintf("E%s %s %s k", tag, op, string(r.code))
		}
		_, _ = fmt.Fprintln(conn, reply)
	}
}

func (r refusal) client(t *testing.T, opts ...client.Option) *client.Client {
	dialer := client.WithDialer(func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go r.serve(far)
		return near, nil
	})
	locks, err := client.New([]string{"lock.invalid"}, append(opts, dialer)...)
	want(t, err, nil)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

func eachRefusal(t *testing.T, refusals []refusal, test func(*testing.T, refusal)) {
	t.Parallel()
	for _, r := range refusals {
		t.Run(fmt.Sprintf("%s,hello=%t", string(r.code), r.hello), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, r) })
		})
	}
}

func aMinute(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func observeErrors(ctx context.Context, e *election.Election) (errs []error) {
	for _, err := range e.Observe(ctx) {
		errs = append(errs, err)
	}
	return errs
}

func TestRunAndObserveGoOnAfterRefusalsThatCanPass(t *testing.T) {
	eachRefusal(t, []refusal{
		{client.CodeTooManyKeys, false}, {client.CodeTooManyWaiters, false},
		{client.CodeNotReady, false}, {"a-new-code", false}, {client.CodeTooManyConns, true}, {"a-new-code", true},
	}, func(t *testing.T, r refusal) {
		attempts := 0
		e := newElection(t, r.client(t), election.WithErrorHandler(func(error) { attempts++ }))
		want(t, e.Run(aMinute(t), nil), context.DeadlineExceeded)
		if attempts < 2 || attempts > 61 {
			t.Errorf("got %d failed attempts in a minute, want several, and at most one a second", attempts)
		}
		ctx := aMinute(t)
		if errs := observeErrors(ctx, e); len(errs) != 1 || errs[0] == nil {
			t.Errorf("Observe yielded %v, want one error", errs)
		}
		want(t, ctx.Err(), context.DeadlineExceeded)
	})
}

func TestRunReturnsBothErrorsIfItsContextEndsDuringARefusal(t *testing.T) {
	eachRefusal(t, []refusal{
		{client.CodeTooManyKeys, false}, {client.CodeTooManyConns, true}, {client.CodeDenied, false},
	}, func(t *testing.T, r refusal) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		locks := r.client(t, client.WithHook(func(context.Context, client.Event) { cancel() }))

		err := newElection(t, locks).Run(ctx, nil)
		want(t, err, r.code)
		want(t, err, context.Canceled)
	})
}

func wantRunAndObserveToEnd(t *testing.T, locks *client.Client, cause error) {
	ctx, e := aMinute(t), newElection(t, locks)
	want(t, e.Run(ctx, nil), cause)
	errs := observeErrors(ctx, e)
	want(t, ctx.Err(), nil)
	want(t, errs[len(errs)-1], cause)
}

func TestLastingRefusalsEndRunAndObserve(t *testing.T) {
	eachRefusal(t, []refusal{
		{client.CodeBadKey, false}, {client.CodeBadLease, false}, {"bad-news", false},
		{client.CodeDenied, false}, {client.CodeDenied, true}, {client.CodeRevoked, true},
	}, func(t *testing.T, r refusal) { wantRunAndObserveToEnd(t, r.client(t), r.code) })
}

func TestClosedClientEndsRunAndObserve(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		locks := server.NewClient()
		want(t, locks.Close(t.Context()), nil)
		wantRunAndObserveToEnd(t, locks, client.ErrClosed)
	})
}
