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
		refused(wire.OpRelease, wire.CodeDenied):     "needs the right release",
		refused(wire.OpKeep, wire.CodeDenied):        "needs the right release",
		refused(wire.OpKeep, wire.CodeBadLease):      "max_lease",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
}

func TestAWithdrawalIsGivenUpAndLogged20SecondsAfterTheLease(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		var log logbook
		c := w.client([]string{nodeA}, logTo(log.add))
		w.on("", inTurn(wire.OpAcquire, ignored))
		got := w.acquireLater(t.Context(), c, "k", client.WithLease(3*time.Second))
		w.stop(nodeA)
		matches(t, await(t, got).err, client.ErrUnavailable)
		time.Sleep(23*time.Second - 1)
		equal(t, "warnings before the limit", log.count("could not withdraw"), 0)
		time.Sleep(2 * time.Nanosecond)
		equal(t, "warnings after the limit", log.count("could not withdraw"), 1)
	})
}

func TestAReleaseThatNoCallerHearsOfIsLoggedOnlyIfItFails(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]func(*world, *client.Client){
		"Do": func(w *world, c *client.Client) {
			matches(w.t, c.Do(w.t.Context(), "k", func(context.Context) error { return nil }), nil)
		},
		"Close": func(w *world, c *client.Client) {
			w.acquire(c, "k")
			matches(w.t, c.Close(w.t.Context()), nil)
		},
		"background": func(w *world, c *client.Client) {
			matches(w.t, w.acquire(c, "k").Release(w.within(time.Millisecond)), context.DeadlineExceeded)
		},
	} {
		for failures, last := range []fate{served, denied} {
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				var log logbook
				w.on("", inTurn(wire.OpRelease, ignored, last))
				release(w, w.client([]string{nodeA}, logTo(log.add)))
				time.Sleep(client.DefaultLease)
				equal(t, "warnings of "+name, log.count("its lease will end it"), failures)
			})
		}
	}
}

func TestEachOutageIsLoggedOnce(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		var log logbook
		c := w.client([]string{nodeA, nodeB}, logTo(log.add))
		for range 3 {
			w.stop(nodeB)
			time.Sleep(10 * time.Second)
			w.start(nodeB)
			time.Sleep(5 * time.Second)
		}
		matches(t, c.Close(t.Context()), nil)
		equal(t, "lost connections", log.count("server lost"), 3)
		equal(t, "failed dials", log.count("cannot connect"), 3)
	})
}

func TestABadReplyToTheHelloIsNamedInTheError(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"\n":                                        `: ""`,
		strings.Repeat("x", wire.MaxLine):           "line longer than",
		strings.Repeat("x", wire.MaxLine-1):         "no connection within 5s",
		"P\nE#1 Q denied k\n":                       "no connection within 5s",
		strings.Repeat("E H client-in-use -\n", 10): "refused the hello 10 times",
	} {
		play(t, []string{nodeA}, func(t *testing.T, w *world) {
			w.listen(nodeA, func(l *link) { _, _ = l.server.Write([]byte(reply)) })
			_, err := w.client([]string{nodeA}, client.WithUnavailableAfter(0)).Query(t.Context(), "k")
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("after %.20q: %v lacks %q", reply, err, want)
			}
		})
	}
}

func TestTheFirstBadByteOfAKeyIsNamed(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		if _, err := w.client([]string{nodeA}).Query(t.Context(), "k\r\n"); !strings.Contains(fmt.Sprint(err), "byte 1 ") {
			t.Errorf("got %v", err)
		}
	})
}
