package caddymodule

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/test/clustertest"
)

// guardOfOne returns a guard with a single slot.
func guardOfOne() *Guard { return &Guard{timeout: time.Minute, limit: 1, log: zap.NewNop()} }

// arrive returns the server's end of a new connection, and the client's end.
func arrive(t *testing.T) (*layer4.Connection, net.Conn) {
	server, client := net.Pipe()
	t.Cleanup(func() { closeAll([]net.Conn{server, client}) })
	return layer4.WrapConnection(server, nil, zap.NewNop()), client
}

// passes reports whether the guard hands the connection to a handler, which returns result.
func passes(t *testing.T, g *Guard, cx *layer4.Connection, result error) (passed bool) {
	t.Helper()
	mustDo(t, g.Handle(cx, layer4.HandlerFunc(func(*layer4.Connection) error {
		passed = true
		return result
	})))
	return passed
}

func TestAConnectionClosedBeforeItsDeadlineIsSetFreesItsSlot(t *testing.T) {
	g := guardOfOne()
	closed, _ := arrive(t)
	mustDo(t, closed.Close())
	if passes(t, g, closed, nil) {
		t.Error("the guard passed on a connection without a deadline")
	}
	if next, _ := arrive(t); !passes(t, g, next, nil) {
		t.Error("the closed connection kept the only slot")
	}
}

func TestAConnectionFreesItsSlotHoweverItsHandlerEnds(t *testing.T) {
	g := guardOfOne()
	for _, result := range []error{nil, io.EOF, os.ErrDeadlineExceeded, errors.New("bad handshake")} {
		first, _ := arrive(t)
		next, _ := arrive(t)
		if !passes(t, g, first, result) || !passes(t, g, next, nil) {
			t.Fatalf("a connection that ended with %v kept the only slot", result)
		}
	}
}

func TestAnEvictedConnectionFreesItsSlotWhenItsHandlerReturns(t *testing.T) {
	g := guardOfOne()
	silent, _ := arrive(t)
	mustDo(t, g.Handle(silent, layer4.HandlerFunc(func(*layer4.Connection) error {
		for range 3 {
			if extra, _ := arrive(t); passes(t, g, extra, nil) {
				t.Error("the guard passed on more connections than it has slots")
			}
		}
		return net.ErrClosed
	})))
	if next, _ := arrive(t); !passes(t, g, next, nil) {
		t.Error("the evicted connection kept the only slot")
	}
}

func TestAConnectionTakesOneSlotInTwoGuards(t *testing.T) {
	cx, _ := arrive(t)
	passed := false
	mustDo(t, guardOfOne().Handle(cx, layer4.HandlerFunc(func(cx *layer4.Connection) error {
		passed = passes(t, guardOfOne(), cx, nil)
		return nil
	})))
	if !passed {
		t.Error("the second guard dropped a connection that has a slot")
	}
}

func TestTheGuardsDeadlineEndsWithItsRoute(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := guardOfOne()
		cx, client := arrive(t)
		passes(t, g, cx, nil)
		time.AfterFunc(2*g.timeout, func() { _ = client.Close() })
		if _, err := cx.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a read in the next route ends with %v, want EOF", err)
		}
	})
}

// The guard frees its slot when its route ends, so the next route needs a new one.
func TestAConnectionServedInALaterRouteThanItsGuardHasASlot(t *testing.T) {
	for name, second := range map[string]string{"lock": "", "guard and lock": "\nlock_guard"} {
		t.Run(name, func(t *testing.T) {
			addr := clustertest.FreeAddr(t)
			run(t, strings.Replace(plain(addr, ""), "route {", "route {\nlock_guard\n}\nroute {"+second, 1))
			wantLocks(speak(t, addr))
			if open := gateOpen(); open != 1 {
				t.Errorf("one connection takes %d slots", open)
			}
		})
	}
}
