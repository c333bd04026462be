package caddymodule

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/handshake"
	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

const (
	guardedTLS  = "route {\nlock_guard\ntls\nlock\n}"
	proxyHeader = "PROXY TCP4 192.0.2.1 192.0.2.2 40000 7301\r\n"
	readProxy   = "proxy_protocol {\nallow 127.0.0.1/32\n}\n"
	// emptyHello is enough for the guard, and package tls rejects it.
	emptyHello = "\x16\x03\x01\x00\x04\x01\x00\x00\x00"
)

// runRoutes serves the routes at addr with a certificate of ca, and returns the configuration for a client.
func runRoutes(t *testing.T, ca *authority, addr, lockOptions, routes string) *tls.Config {
	t.Helper()
	cert, key := ca.files(ca.issue(serverName))
	routes = strings.ReplaceAll(routes, "lock_guard", "lock_guard {\nhandshake_timeout 10m\n}")
	run(t, fmt.Sprintf("{\nadmin off\nlock {\ncertificate %s %s\n%s\n}\nlayer4 {\n%s {\n%s\n}\n}\n}", cert, key, lockOptions, addr, routes))
	return &tls.Config{RootCAs: ca.pool(), ServerName: serverName, Certificates: []tls.Certificate{ca.issue("client")}}
}

// occupyCores takes every turn, as a rush does.
func occupyCores(t *testing.T) (turns []*handshake.Turn) {
	t.Helper()
	poll.Until(t, "no handshake runs", func() bool {
		running, _ := handshakes.Counts()
		return running == 0
	})
	for range runtime.GOMAXPROCS(0) {
		turn, _ := handshakes.Join()
		t.Cleanup(turn.End)
		turns = append(turns, turn)
	}
	return turns
}

func awaitWaitingHellos(t *testing.T, want int) {
	t.Helper()
	poll.Until(t, fmt.Sprint(want, " hellos wait"), func() bool {
		_, waiting := handshakes.Counts()
		return waiting == want
	})
}

// beginTLS starts a client's handshake. The first use of the connection waits for its end.
func beginTLS(conn net.Conn, config *tls.Config) *tls.Conn {
	secured := tls.Client(conn, config)
	go func() { _ = secured.Handshake() }()
	return secured
}

func sendFirst(t *testing.T, addr, first string) *net.TCPConn {
	t.Helper()
	conn := nodetest.DialTCP(t, addr)
	_, err := io.WriteString(conn, first)
	must(t, err)
	return conn
}

// admittedLate returns the count that the node gets.
func admittedLate() uint64 {
	h := currentHost()
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nodeSettings(h.apps).AdmittedLate()
}

func TestOnlyTheAdvertisedListenerShowsThatTheNodeIsBusy(t *testing.T) {
	first, second, forwarded := ports.Free(t), ports.Free(t), ports.Free(t)
	for name, c := range map[string]struct {
		advertise string
		want      uint64
	}{"this listener": {first, 1}, "another listener": {second, 0}, "a forwarded port": {forwarded, 1}} {
		t.Run(name, func(t *testing.T) {
			config := runRoutes(t, newAuthority(t), first+" "+second, "advertise "+c.advertise, guardedTLS)
			turns, before := occupyCores(t), admittedLate()
			late := nodetest.NewCaller(t, beginTLS(nodetest.DialTCP(t, first), config))
			awaitWaitingHellos(t, 1)
			turns[0].End()
			late.Expect("P", "P")
			if got := admittedLate() - before; got != c.want {
				t.Errorf("the node learns of %d late connections, want %d", got, c.want)
			}
		})
	}
}

func TestProxyBehindTheGuardPassesOnTheEndOfAReply(t *testing.T) {
	addr, upstream := ports.Free(t), ports.Free(t)
	listener, err := net.Listen("tcp", upstream)
	must(t, err)
	defer listener.Close()
	runRoutes(t, newAuthority(t), addr, "", "route {\nlock_guard\nsubroute {\n@lock lock\nroute @lock {\nlock\n}\nroute {\nproxy "+upstream+"\n}\n}\n}")

	client := nodetest.NewCaller(t, sendFirst(t, addr, "GET / HTTP/1.0\r\n\r\n"))
	served, err := listener.Accept()
	must(t, err)
	defer served.Close()
	must(t, served.(*net.TCPConn).CloseWrite())
	client.ExpectClosed()
}

func TestHandshakeWaitsForItsTurnOnEveryKindOfRoute(t *testing.T) {
	for name, c := range map[string]struct{ routes, first string }{
		"as in the manual":           {routes: guardedTLS},
		"after a matcher for TLS":    {routes: "@tls tls\nroute @tls {\nlock_guard\ntls\nlock\n}"},
		"after a matcher for locks":  {routes: "@lock lock\nroute @lock {\nlock\n}\n" + guardedTLS},
		"before a matcher":           {routes: "route {\nlock_guard\nsubroute {\n@tls tls\nroute @tls {\ntls\nlock\n}\n}\n}"},
		"with the lock in route two": {routes: "route {\nlock_guard\ntls\n}\nroute {\nlock_guard\nlock\n}"},
		"before a throttle":          {routes: "route {\nlock_guard\nthrottle {\nread_bytes_per_second 10000000\n}\ntls\nlock\n}"},
		"before a PROXY header":      {routes: "route {\nlock_guard\n" + readProxy + "tls\nlock\n}", first: proxyHeader},
		"after a PROXY header":       {routes: "route {\n" + readProxy + "lock_guard\ntls\nlock\n}", first: proxyHeader},
		"with a client certificate": {
			routes: "route {\nlock_guard\ntls {\nconnection_policy {\nclient_auth {\ntrust_pool file CA_FILE\n}\n}\n}\nlock\n}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			ca, addr := newAuthority(t), ports.Free(t)
			config := runRoutes(t, ca, addr, "", strings.Replace(c.routes, "CA_FILE", ca.certFile(), 1))
			connected := nodetest.NewCaller(t, beginTLS(sendFirst(t, addr, c.first), config))
			connected.Expect("P", "P")

			turns, lateBefore := occupyCores(t), admittedLate()
			late := nodetest.NewCaller(t, beginTLS(sendFirst(t, addr, c.first), config))
			awaitWaitingHellos(t, 1)
			wantLocks(connected)

			turns[0].End()
			wantLocks(late)
			if got := admittedLate() - lateBefore; got != 1 {
				t.Errorf("the node learns of %d late connections, want 1", got)
			}
		})
	}
}

func TestPlainConnectionsNeedNoTurn(t *testing.T) {
	for name, c := range map[string]struct{ routes, first string }{
		"alone":                 {routes: "route {\nlock_guard\nlock\n}"},
		"before a matcher":      {routes: "route {\nlock_guard\nsubroute {\n@lock lock\nroute @lock {\nlock\n}\n}\n}"},
		"before a PROXY header": {routes: "route {\nlock_guard\n" + readProxy + "lock\n}", first: proxyHeader},
	} {
		t.Run(name, func(t *testing.T) {
			addr := ports.Free(t)
			runRoutes(t, newAuthority(t), addr, "", c.routes)
			occupyCores(t)
			wantLocks(nodetest.NewCaller(t, sendFirst(t, addr, c.first)))

			halfClosed := sendFirst(t, addr, c.first+"A 30 try piped\n")
			must(t, halfClosed.CloseWrite())
			nodetest.NewCaller(t, halfClosed).ReceiveGrant("piped")
		})
	}
}

func TestGuardFreesTheSlotOfAClientThatLeavesTheQueue(t *testing.T) {
	addr := ports.Free(t)
	runRoutes(t, newAuthority(t), addr, "", guardedTLS)
	occupyCores(t)
	conn := sendFirst(t, addr, emptyHello)
	awaitWaitingHellos(t, 1)
	must(t, conn.Close())
	awaitWaitingHellos(t, 0)
	poll.Until(t, "the slot is free", func() bool { return gateOpen() == 0 })
}

func TestPeerPassesTheClientsThatCameBeforeIt(t *testing.T) {
	const backlog, secret = 20, "a-secret-for-the-test"
	ca, addr, other := newAuthority(t), ports.Free(t), ports.Free(t)
	// The long timeout keeps the self-check out of the queue.
	config := runRoutes(t, ca, addr, fmt.Sprintf("advertise %s\npeers %[1]s %s\nsecret %s\nfailure_timeout 10m\npeer_tls", addr, other, secret), guardedTLS)
	turns := occupyCores(t)
	for range backlog {
		sendFirst(t, addr, emptyHello)
	}
	awaitWaitingHellos(t, backlog)
	endless, _ := handshakes.Join() // It keeps the clients waiting.
	defer endless.End()

	linked := make(chan error, 1)
	go func() {
		relay, err := peer.DialRelay(t.Context(), peer.Config{
			Self: other, Peers: []string{addr, other}, Secrets: []string{secret}, Timeout: time.Minute,
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
			},
		}, addr)
		if err == nil {
			_ = relay.Close()
		}
		linked <- err
	}()
	awaitWaitingHellos(t, backlog+2)
	turns[0].End()
	must(t, <-linked)
	awaitWaitingHellos(t, backlog)
}

// layer4 would panic if it found another type beneath a UDP connection.
func TestGuardLeavesUDPAlone(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer socket.Close()
	must(t, handlePaced(layer4.WrapConnection(socket, nil, zap.NewNop()), layer4.HandlerFunc(func(cx *layer4.Connection) error {
		if cx.Conn != net.Conn(socket) {
			t.Errorf("got %T, want the socket", cx.Conn)
		}
		return nil
	})))
}

// An event loop can only take the socket if nothing else is beneath TLS.
func TestSocketIsBeneathTLSAgainAfterAWait(t *testing.T) {
	ca := newAuthority(t)
	client, socket := nodetest.TCPPair(t)
	turns := occupyCores(t)
	beginTLS(client, &tls.Config{RootCAs: ca.pool(), ServerName: serverName})

	config, beneath := &tls.Config{Certificates: []tls.Certificate{ca.issue(serverName)}}, make(chan net.Conn, 1)
	go func() {
		defer close(beneath)
		_ = handlePaced(layer4.WrapConnection(socket, nil, zap.NewNop()), layer4.HandlerFunc(func(cx *layer4.Connection) error {
			secured := tls.Server(cx, config)
			if err := secured.Handshake(); err != nil {
				return err
			}
			cx = cx.Wrap(secured)
			endPacing(cx)
			_, below := nodeConn{cx}.Layers()
			beneath <- *below
			return nil
		}))
	}()
	awaitWaitingHellos(t, 1)
	turns[0].End()
	if got := <-beneath; got != net.Conn(socket) {
		t.Errorf("got %T beneath TLS, want the socket", got)
	}
}
