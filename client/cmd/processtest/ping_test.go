//go:build unix

package processtest

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestProcessPingPrintsRole(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, flags := range [][]string{nil, {"--ready"}, {"--unavailable-after", "0"}} {
		if out, _ := s.want(0, append([]string{"ping"}, flags...)...); out != s.addr+" active\n" {
			t.Errorf("ping %q: got %q", flags, out)
		}
	}
}

// fixedServer starts a TCP server that sends the same reply on every connection.
func fixedServer(t *testing.T, reply string) (addr string) {
	t.Helper()
	return serveEach(t, func(conn net.Conn) {
		// Wait for the request, because an HTTP client rejects an unsolicited response.
		_, _ = conn.Read(make([]byte, 1))
		_, _ = io.WriteString(conn, reply)
		_, _ = io.Copy(io.Discard, conn)
	})
}

// serveEach starts a TCP server that calls serve for every connection.
func serveEach(t *testing.T, serve func(net.Conn)) (addr string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				defer context.AfterFunc(t.Context(), func() { _ = conn.Close() })()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().String()
}

func TestProcessPingDistinguishesAliveFromReady(t *testing.T) {
	s := newShell(t)
	for reply, want := range map[string]struct {
		state        string
		alive, ready int
	}{
		"H lock/1 active - 7\nP\n":                       {" active", 0, 0},
		"H lock/1 standby lock-a:7301 7\nP\n":            {" standby active=lock-a:7301", 0, 0},
		"H lock/1 standby a:1 7\nP#1\nP\n":               {" standby active=a:1", 0, 0},
		"H lock/1 standby a:1 7\nE#1 K not-ready -\nP\n": {" standby active=a:1", 0, cli.ExitUnavailable},
		"H lock/1 standby a:1 7\nE#1 K bad-lease -\nP\n": {" standby active=a:1", 0, 0},
		"H lock/1 active - 7\nM a:1 8\nP\n":              {" active", 0, 0},
		"H lock/1 standby ? 7\nP\n":                      {" not-ready", 0, cli.ExitUnavailable},
		"E malformed too many connections\n":             {" not-ready", 0, cli.ExitUnavailable},
		"HTTP/1.1 400 Bad Request\r\n":                   {"", cli.ExitUnavailable, cli.ExitUnavailable},
		"H lock/1 active - 7\n":                          {"", cli.ExitUnavailable, cli.ExitUnavailable},
	} {
		addr := fixedServer(t, reply)
		args := []string{"ping", "--addr", addr, "--unavailable-after", testTimeout.String()}
		if reply == "H lock/1 active - 7\n" {
			args[4] = "100ms" // it never answers the ping
		}
		out, _ := s.want(want.alive, args...)
		if want.state != "" && out != addr+want.state+"\n" {
			t.Errorf("reply %q: got %q, want state %q", reply, out, want.state)
		}
		s.want(want.ready, append(args, "--ready")...)
	}
}

func TestProcessPingNamesUnreachableServers(t *testing.T) {
	s := newShell(t)
	alive := fixedServer(t, "H lock/1 active - 7\nP\n")
	out, stderr := s.want(cli.ExitUnavailable, "ping", "--addr", s.addr+","+alive)
	if out != alive+" active\n" || !strings.Contains(stderr, s.addr) || !strings.Contains(stderr, "connection refused") {
		t.Errorf("got stdout %q and stderr %q, want one active and one unreachable server", out, stderr)
	}
	s.want(cli.ExitUsage, "ping", s.addr)
}

// forwardTo gives a server a second address, as a Kubernetes service does.
func forwardTo(t *testing.T, server string) (addr string) {
	t.Helper()
	return serveEach(t, func(conn net.Conn) {
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		defer func() { _ = upstream.Close() }()
		go func() { _, _ = io.Copy(conn, upstream) }()
		_, _ = io.Copy(upstream, conn)
	})
}

// The replies of an active server to a hello and a ping, and to a question about a key.
const (
	claimsActive = "H lock/1 active - 7\nP\n"
	decides      = "W#1 0 0 0 - -\n"
)

func TestProcessPingIsNotReadyBesideTwoActiveServers(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, options := range []string{`"client_timeout":"1h"`, `"access":{"allow":{"query":["probe"]}}`} {
		other := &shell{addr: ports.Free(t), Home: caddytest.NewHome(t), t: t}
		other.serveWith(options)
		second := other.addr
		_, stderr := s.want(cli.ExitUnavailable, "ping", "--ready", "--addr", s.addr+","+second)
		wantParts(t, stderr, s.addr+" and "+second+" are all active")
	}
	s.want(0, "ping", "--ready", "--addr", s.addr+","+forwardTo(t, s.addr))

	_, stderr := s.want(cli.ExitUnavailable, "ping", "--ready", "--unavailable-after", "1s", "--addr", s.addr+","+fixedServer(t, claimsActive))
	wantParts(t, stderr, "within 1s")
}

// Both nodes of a handoff call themselves active, until the first redirects its clients.
func TestProcessPingIsReadyDuringAHandoff(t *testing.T) {
	s := newShell(t)
	s.serve()
	const redirects = "M lock-b:7301 8\nM#1 lock-b:7301 K -\n"
	for _, replies := range []string{redirects, decides + redirects, "E#1 K not-ready -\n"} {
		handing := fixedServer(t, claimsActive+replies)
		if _, stderr := s.want(0, "ping", "--ready", "--addr", handing+","+s.addr); stderr != "" {
			t.Errorf("with the replies %q: got %q, want no warning", replies, stderr)
		}
	}
}

func TestProcessPingAsksAgainIfANodeIsBetweenRoles(t *testing.T) {
	s := newShell(t)
	for _, first := range []string{"H lock/1 standby ? 7\nP\n", "H lock/1 standby a:1 7\nE#1 K not-ready -\nP\n"} {
		var wasAsked atomic.Bool
		addr := serveEach(t, func(conn net.Conn) {
			reply := first
			if wasAsked.Swap(true) {
				reply = "H lock/1 standby a:1 8\nP#1\nP\n"
			}
			_, _ = io.WriteString(conn, reply)
			_, _ = io.Copy(io.Discard, conn)
		})
		s.want(0, "ping", "--ready", "--addr", addr)
	}
}

func TestProcessPingWarnsOfSeveralActiveServers(t *testing.T) {
	s := newShell(t)
	s.serve()
	active, proxy := s.addr, forwardTo(t, s.addr)
	other := fixedServer(t, claimsActive+decides+decides)
	standby := fixedServer(t, "H lock/1 standby lock-a:7301 7\nP\n")
	for addrs, want := range map[string]string{
		active + "," + other + "," + standby: "warning: " + active + " and " + other + " are all active",
		active + "," + standby:               "",
		proxy + "," + active:                 "",
		proxy + "," + active + "," + other:   "warning: " + proxy + " and " + other + " are all active",
		active + "," + active:                "",
	} {
		if _, stderr := s.want(0, "ping", "--addr", addrs); !strings.Contains(stderr, want) || want == "" && stderr != "" {
			t.Errorf("%s: got %q, want %q", addrs, stderr, want)
		}
	}
}

func TestProcessRunWarnsOfSeveralActiveServers(t *testing.T) {
	s := newShell(t)
	s.serve()
	other := fixedServer(t, "H lock/1 active - 7\nF facts monitor\n")
	const warning = "warning: 2 lock servers are active, and each of them grants all keys"
	if _, stderr := s.want(0, "run", "k", "--", "true"); stderr != "" {
		t.Errorf("with one server: got stderr %q, want none", stderr)
	}
	// A short command may end before the other server has answered.
	poll.Until(t, "it warns", func() bool {
		_, stderr := s.want(0, "run", "k", "--addr", s.addr+","+other, "--", "sleep", "0.1")
		return strings.Contains(stderr, warning)
	})
}
