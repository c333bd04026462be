package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestErrorsExplainTheirCause(t *testing.T) {
	t.Parallel()
	refused := func(op wire.Op, code wire.Code) error { return &client.RefusedError{Op: op, Code: code} }
	for err, want := range map[error]string{
		&client.NotHeldError{Code: wire.CodeTaken}:   "held by another token",
		&client.NotHeldError{Code: wire.CodeNotHeld}: "its lease ran out",
		refused(wire.OpHello, wire.CodeDenied):       "access token",
		refused(wire.OpHello, wire.CodeRevoked):      "certificate",
		refused(wire.OpAcquire, wire.CodeDenied):     "do not allow it (denied)",
		refused(wire.OpRelease, wire.CodeDenied):     `requires the "release" right`,
		refused(wire.OpKeep, wire.CodeDenied):        `requires the "release" right`,
		refused(wire.OpKeep, wire.CodeBadLease):      "max_lease",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want it to contain %q", err, want)
		}
	}
}

func TestErrorReportsBadHelloReply(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"\n":                                        `: ""`,
		strings.Repeat("x", wire.MaxLine):           "line longer than",
		strings.Repeat("x", wire.MaxLine-1):         "no connection within 5s",
		"P\nE#1 Q denied k\n":                       "no connection within 5s",
		strings.Repeat("E H client-in-use -\n", 10): "refused the hello 10 times",
	} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.listen(nodeA, func(l *fakeLink) { _, _ = l.server.Write([]byte(reply)) })
			_, err := fx.client([]string{nodeA}, client.WithUnavailableAfter(0)).Query(t.Context(), "k")
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("after %.20q: got %v, want it to contain %q", reply, err, want)
			}
		})
	}
}

func TestErrorSuggestsKeyInPlaceOfEmptyOne(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		if _, err := fx.client([]string{nodeA}).Acquire(t.Context(), ""); !strings.Contains(fmt.Sprint(err), "the key is empty; write ") {
			t.Errorf("got %v, want advice", err)
		}
	})
}

func TestErrorReportsFirstBadByteOfKey(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		if _, err := fx.client([]string{nodeA}).Query(t.Context(), "k\r\n"); !strings.Contains(fmt.Sprint(err), "byte 1 ") {
			t.Errorf("got %v, want an error about byte 1", err)
		}
	})
}

// contextErrorConn wraps context.Canceled in its read errors, as adapters of some transports do.
type contextErrorConn struct{ net.Conn }

func (c contextErrorConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		err = errors.Join(err, context.Canceled)
	}
	return n, err
}

func TestRefusalCarriesItsCode(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, code := range []wire.Code{
			wire.CodeBadLease, wire.CodeBadWait, wire.CodeBadKey, wire.CodeTooManyKeys,
			wire.CodeTooManyWaiters, wire.CodeDenied, "of-a-later-version",
		} {
			fx.intercept("", func(_ *session, r *wire.Request) action {
				if len(r.Key) == 0 {
					return action{}
				}
				return action{reply: refusal(r, code)}
			})
			_, acquire := c.Acquire(t.Context(), "k")
			_, query := c.Query(t.Context(), "k")
			for _, err := range []error{acquire, query} {
				var refused *client.RefusedError
				if !errors.As(err, &refused) || refused.Code != code || !errors.Is(err, client.ErrRefused) {
					t.Errorf("%s: got %v, want a RefusedError with that code", code, err)
				}
			}
		}
		fx.intercept("", nil)
	})
}

func TestErrorReportsFullServer(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		full := atomic.Bool{}
		full.Store(true)
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				if !full.Load() {
					return formatReply(n.helloReply(r)), true
				}
				return "E malformed too many connections; try again later", false
			}
		})
		c := fx.client([]string{nodeA})
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if !strings.Contains(fmt.Sprint(err), "too many connections") {
			t.Errorf("got %v, want the server's reason", err)
		}
		full.Store(false)
		fx.release(fx.acquire(c, "k"))
	})
}

func TestConnectionErrorNeverMatchesContextError(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := fx.dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return contextErrorConn{conn}, nil
		}
		c := fx.client([]string{nodeA}, client.WithDialer(dial), client.WithUnavailableAfter(0))
		fx.intercept("", func(_ *session, r *wire.Request) action {
			return action{resetBefore: len(r.Key) > 0}
		})
		_, err := c.Query(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want an error that does not match context.Canceled", err)
		}
		fx.intercept("", nil)
	})
}
