package caddymodule

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// guardedConfig returns a Caddyfile with a guard and TLS at addr.
func guardedConfig(t *testing.T, addr, guardOptions string) string {
	t.Helper()
	config := configFile(t, "../packaging/caddyfiles/tls-internal.caddyfile", ":7301", addr, ":7443", portOf(ports.Free(t)),
		"lock_guard", "lock_guard {\n"+guardOptions+"\n}")
	return strings.Replace(config, "{\n", "{\n\tadmin off\n", 1)
}

// trustInternalCA returns the client TLS configuration for guardedConfig.
func trustInternalCA(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: serverName}
}

func TestGuardDisconnectsSilentClient(t *testing.T) {
	addr := ports.Free(t)
	run(t, guardedConfig(t, addr, "handshake_timeout 200ms"))
	established := nodetest.DialTLS(t, addr, trustInternalCA(t))
	nodetest.Dial(t, addr).ExpectClosed()
	established.Expect("P", "P") // The timeout does not apply after the handshake.
}

func TestGuardDisconnectsStalledHandshake(t *testing.T) {
	addr := ports.Free(t)
	run(t, guardedConfig(t, addr, "handshake_timeout 200ms"))
	s := nodetest.Dial(t, addr)
	if _, err := s.Conn.Write([]byte{22, 3, 1, 1, 0, 1}); err != nil {
		t.Fatal(err)
	}
	s.ExpectClosed()
}

// Guards against the bug in https://github.com/MisterTea/EternalTerminal/issues/781 and
// https://github.com/boostorg/beast/issues/3010
func TestSilentClientsDoNotLockOthersOut(t *testing.T) {
	addr := ports.Free(t)
	run(t, guardedConfig(t, addr, "handshake_timeout 10m\nmax_connections 8"))
	config := trustInternalCA(t)
	holder := nodetest.DialTLS(t, addr, config)
	token := holder.Acquire("60", "k")
	for range 40 {
		nodetest.Dial(t, addr)
	}
	wantLocks(nodetest.DialTLS(t, addr, config))
	holder.ExpectHolder(token, "k")
}

func TestGuardEnforcesMaxConnections(t *testing.T) {
	addr := ports.Free(t)
	run(t, guardedConfig(t, addr, "max_connections 3"))
	config := trustInternalCA(t)
	var in []*nodetest.Caller
	for range 3 {
		in = append(in, nodetest.DialTLS(t, addr, config))
	}
	if conn, err := nodetest.TryDialTLS(addr, config); err == nil {
		_ = conn.Close()
		t.Error("the guard admitted a fourth connection, want 3 at most")
	}
	for _, s := range in {
		s.Expect("P", "P")
	}
	_ = in[0].Conn.Close()
	nodetest.DialTLS(t, addr, config).Expect("P", "P")
}

func TestErrorReplyArrivesBeforeClose(t *testing.T) {
	plainAddr, tlsAddr := ports.Free(t), ports.Free(t)
	config := guardedConfig(t, tlsAddr, "")
	run(t, strings.Replace(config, "layer4 {", "layer4 {\n"+plainAddr+" {\nroute {\nlock\n}\n}\n", 1))
	for how, s := range map[string]*nodetest.Caller{
		"in the clear": nodetest.Dial(t, plainAddr),
		"with TLS":     nodetest.DialTLS(t, tlsAddr, trustInternalCA(t)),
	} {
		if got := s.Call("what?"); !strings.HasPrefix(got, "E malformed ") {
			t.Errorf("%s: got %q, want E malformed", how, got)
		}
		if _, err := s.TryReceive(); !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %v, want EOF", how, err)
		}
	}
}

// guardOfOne returns a guard with a single slot.
func guardOfOne() *Guard { return &Guard{timeout: time.Minute, limit: 1, log: zap.NewNop()} }

// newPipe returns the server's and the client's end of a new connection.
func newPipe(t *testing.T) (*layer4.Connection, net.Conn) {
	server, client := net.Pipe()
	t.Cleanup(func() { closeAll([]net.Conn{server, client}) })
	return layer4.WrapConnection(server, nil, zap.NewNop()), client
}

// passes reports whether the guard hands the connection to a handler, which returns result.
func passes(t *testing.T, g *Guard, cx *layer4.Connection, result error) (passed bool) {
	t.Helper()
	must(t, g.Handle(cx, layer4.HandlerFunc(func(*layer4.Connection) error {
		passed = true
		return result
	})))
	return passed
}

func TestAlreadyClosedConnectionFreesSlot(t *testing.T) {
	g := guardOfOne()
	closed, _ := newPipe(t)
	must(t, closed.Close())
	if passes(t, g, closed, nil) {
		t.Error("the guard passed on a connection without a deadline")
	}
	if next, _ := newPipe(t); !passes(t, g, next, nil) {
		t.Error("the closed connection kept the only slot")
	}
}

func TestSlotIsFreedAfterAnyHandlerResult(t *testing.T) {
	g := guardOfOne()
	for _, result := range []error{nil, io.EOF, os.ErrDeadlineExceeded, errors.New("bad handshake")} {
		first, _ := newPipe(t)
		next, _ := newPipe(t)
		if !passes(t, g, first, result) || !passes(t, g, next, nil) {
			t.Fatalf("a connection that ended with %v kept the only slot", result)
		}
	}
}

func TestEvictedSlotIsFreedWhenHandlerReturns(t *testing.T) {
	g := guardOfOne()
	silent, _ := newPipe(t)
	must(t, g.Handle(silent, layer4.HandlerFunc(func(*layer4.Connection) error {
		for range 3 {
			if extra, _ := newPipe(t); passes(t, g, extra, nil) {
				t.Error("the guard passed on more connections than it has slots")
			}
		}
		return net.ErrClosed
	})))
	if next, _ := newPipe(t); !passes(t, g, next, nil) {
		t.Error("the evicted connection kept the only slot")
	}
}

func TestNestedGuardsShareSlot(t *testing.T) {
	cx, _ := newPipe(t)
	passed := false
	must(t, guardOfOne().Handle(cx, layer4.HandlerFunc(func(cx *layer4.Connection) error {
		passed = passes(t, guardOfOne(), cx, nil)
		return nil
	})))
	if !passed {
		t.Error("the second guard dropped a connection that has a slot")
	}
}

func TestGuardDeadlineEndsWithRoute(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := guardOfOne()
		cx, client := newPipe(t)
		passes(t, g, cx, nil)
		time.AfterFunc(2*g.timeout, func() { _ = client.Close() })
		if _, err := cx.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a read in the next route ends with %v, want EOF", err)
		}
	})
}

// The guard frees its slot when its route ends, so the next route needs a new one.
func TestRouteAfterGuardTakesNewSlot(t *testing.T) {
	for name, second := range map[string]string{"lock": "", "guard and lock": "\nlock_guard"} {
		t.Run(name, func(t *testing.T) {
			addr := ports.Free(t)
			run(t, strings.Replace(plainConfig(addr, ""), "route {", "route {\nlock_guard\n}\nroute {"+second, 1))
			wantLocks(nodetest.Dial(t, addr))
			if open := gateOpen(); open != 1 {
				t.Errorf("got %d slots in use, want 1", open)
			}
		})
	}
}
