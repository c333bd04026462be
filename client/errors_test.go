package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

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

func TestFailedCancelIsLogged20SecondsAfterLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, logTo(log.add))
		fx.intercept("", sequence(wire.OpAcquire, ignored))
		got := fx.acquireAsync(t.Context(), c, "k", client.WithLease(3*time.Second))
		fx.stop(nodeA)
		checkIs(t, await(t, got).err, client.ErrUnavailable)
		time.Sleep(23*time.Second - 1)
		checkEqual(t, "warnings before the limit", log.count("could not cancel"), 0)
		time.Sleep(2 * time.Nanosecond)
		checkEqual(t, "warnings after the limit", log.count("could not cancel"), 1)
	})
}

func TestUnattendedReleaseIsLoggedOnlyIfItFails(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]func(*fixture, *client.Client){
		"Do": func(fx *fixture, c *client.Client) {
			checkIs(fx.t, c.Do(fx.t.Context(), "k", func(context.Context) error { return nil }), nil)
		},
		"Close": func(fx *fixture, c *client.Client) {
			fx.acquire(c, "k")
			checkIs(fx.t, c.Close(fx.t.Context()), nil)
		},
		"background": func(fx *fixture, c *client.Client) {
			checkIs(fx.t, fx.acquire(c, "k").Release(fx.timeout(time.Millisecond)), context.DeadlineExceeded)
		},
	} {
		for failures, last := range []response{served, denied} {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				var log logRecorder
				fx.intercept("", sequence(wire.OpRelease, ignored, last))
				release(fx, fx.client([]string{nodeA}, logTo(log.add)))
				time.Sleep(client.DefaultLease)
				checkEqual(t, "warnings of "+name, log.count("could not release"), failures)
			})
		}
	}
}

func TestEachOutageIsLoggedOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA, nodeB}, logTo(log.add))
		for range 3 {
			fx.stop(nodeB)
			time.Sleep(10 * time.Second)
			fx.start(nodeB)
			time.Sleep(5 * time.Second)
		}
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "lost connections", log.count("server lost"), 3)
		checkEqual(t, "failed dials", log.count("cannot connect"), 3)
	})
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

func TestErrorReportsFirstBadByteOfKey(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		if _, err := fx.client([]string{nodeA}).Query(t.Context(), "k\r\n"); !strings.Contains(fmt.Sprint(err), "byte 1 ") {
			t.Errorf("got %v, want an error about byte 1", err)
		}
	})
}
