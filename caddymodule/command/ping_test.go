//go:build unix

package command

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
)

func TestProcessPingSaysWhatAServerIs(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, flags := range [][]string{nil, {"--ready"}, {"--unavailable-after", "0"}} {
		if out, _ := s.want(0, append([]string{"ping"}, flags...)...); out != s.addr+" active\n" {
			t.Errorf("ping %q prints %q", flags, out)
		}
	}
}

// answering is a lock server that says the same to everybody.
func answering(t *testing.T, says string) (addr string) {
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
				// To answer before it is asked is a fault in HTTP.
				_, _ = conn.Read(make([]byte, 1))
				_, _ = io.WriteString(conn, says)
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return listener.Addr().String()
}

func TestProcessPingTellsAliveFromReady(t *testing.T) {
	s := newShell(t)
	for says, want := range map[string]struct {
		state        string
		alive, ready int
	}{
		"H lock/1 active - 7\nP\n":            {" active", 0, 0},
		"H lock/1 standby lock-a:7301 7\nP\n": {" standby active=lock-a:7301", 0, 0},
		"H lock/1 standby ? 7\nP\n":           {" not-ready", 0, exitUnavailable},
		"E malformed too many connections\n":  {" not-ready", 0, exitUnavailable},
		"HTTP/1.1 400 Bad Request\r\n":        {"", exitUnavailable, exitUnavailable},
		"H lock/1 active - 7\n":               {"", exitUnavailable, exitUnavailable},
	} {
		addr := answering(t, says)
		args := []string{"ping", "--addr", addr, "--unavailable-after", patience.String()}
		if says == "H lock/1 active - 7\n" {
			args[4] = "100ms" // it never answers the ping
		}
		out, _ := s.want(want.alive, args...)
		if want.state != "" && out != addr+want.state+"\n" {
			t.Errorf("of %q it prints %q", says, out)
		}
		s.want(want.ready, append(args, "--ready")...)
	}
}

func TestProcessPingNamesTheServersThatDoNotAnswer(t *testing.T) {
	s := newShell(t)
	alive := answering(t, "H lock/1 active - 7\nP\n")
	out, says := s.want(exitUnavailable, "ping", "--addr", s.addr+","+alive)
	if out != alive+" active\n" || !strings.Contains(says, s.addr) || !strings.Contains(says, "connection refused") {
		t.Errorf("it prints %q and says %q", out, says)
	}
	s.want(exitUsage, "ping", s.addr)
}

func TestProcessPingWarnsOfSeveralActiveServers(t *testing.T) {
	s := newShell(t)
	active := answering(t, "H lock/1 active - 7\nP\n")
	other := answering(t, "H lock/1 active - 7\nP\n")
	standby := answering(t, "H lock/1 standby lock-a:7301 7\nP\n")
	for addrs, want := range map[string]string{
		active + "," + other + "," + standby: "warning: " + active + " and " + other + " are all active",
		active + "," + standby:               "",
		active + "," + active:                "",
	} {
		if _, says := s.want(0, "ping", "--addr", addrs); !strings.Contains(says, want) || want == "" && says != "" {
			t.Errorf("of %s it says %q, want %q", addrs, says, want)
		}
	}
}

func TestProcessRunWarnsOfSeveralActiveServers(t *testing.T) {
	s := newShell(t)
	s.serve()
	other := answering(t, "H lock/1 active - 7\n")
	const warning = "warning: 2 lock servers are active, and each of them grants all keys"
	if _, says := s.want(0, "run", "k", "--", "true"); says != "" {
		t.Errorf("with one server it says %q", says)
	}
	// A short command may end before the other server has answered.
	s.eventually("it warns", func() bool {
		_, says := s.want(0, "run", "k", "--addr", s.addr+","+other, "--", "sleep", "0.1")
		return strings.Contains(says, warning)
	})
}
