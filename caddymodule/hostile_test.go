package caddymodule

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// attack is one kind of hostile client behaviour.
type attack struct {
	name string
	// useTLS selects the TLS listener.
	useTLS bool
	// clients is the number of hostile connections. The server must close at least disconnected of
	// them.
	clients, disconnected int
	// misuse runs on one connection until the connection fails.
	misuse func(conn net.Conn) error
	// event is the log event to expect.
	event string
}

// The limits of the server that is attacked.
const (
	clientsAttacked = 60
	slotsAttacked   = 200
)

var attacks = []attack{
	{
		"endless lines", false, 100, 100, func(conn net.Conn) error {
			// This exceeds the socket buffers plus the input that the server discards before
			// closing.
			return sendAll(conn, bytes.Repeat([]byte("A 30 0 "), 10_000), 500)
		}, "protocol-error",
	}, {
		"unread replies", false, 20, 20, func(conn net.Conn) error {
			return sendAll(conn, bytes.Repeat([]byte("Q "+strings.Repeat("k", 1000)+"\n"), 100), 1000)
		}, "slow-reader",
	}, {
		"slow bytes", false, 300, 300 - clientsAttacked, dribble,
		"idle-connection-replaced",
	}, {
		"handshakes that never end", true, 50, 50, dribble,
		"guard-timeout",
	}, {
		"silence", true, 500, 500 - slotsAttacked, func(conn net.Conn) error {
			_, err := conn.Read(make([]byte, 1))
			return err
		}, "guard-made-room",
	},
}

// sendAll writes text repeatedly and returns the first error.
func sendAll(conn net.Conn, text []byte, times int) error {
	for range times {
		if _, err := conn.Write(text); err != nil {
			return err
		}
	}
	return nil
}

// dribble sends the start of a TLS handshake, too slowly to finish. The bytes never form a request
// line either.
func dribble(conn net.Conn) error {
	for _, b := range append([]byte{22, 3, 1, 8, 0, 1}, make([]byte, 2000)...) {
		if _, err := conn.Write([]byte{b}); err != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// The server must disconnect hostile clients, limit its log lines and memory, and keep serving both
// existing and new clients.
func TestProcessSurvivesHostileClients(t *testing.T) {
	h := newHome(t)
	tlsAddr := ports.Free(t)
	config := guardedConfig(t, tlsAddr, fmt.Sprintf("handshake_timeout 1s\nmax_connections %d", slotsAttacked))
	p := h.serve(strings.Replace(config, "layer4 {", fmt.Sprintf(`lock {
		max_connections %d
		client_timeout 1s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}`, clientsAttacked, h.addr), 1))
	trusted := &tls.Config{RootCAs: internalCA(t, h.Dir), ServerName: serverName}
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			dial := func() *nodetest.Caller { return nodetest.Dial(t, h.addr) }
			addr := h.addr
			if a.useTLS {
				dial = func() *nodetest.Caller { return nodetest.DialTLS(t, tlsAddr, trusted) }
				addr = tlsAddr
			}
			p.withstands(t, a, addr, dial)
		})
	}
}

// withstands runs an attack on addr while clients from dial use locks.
func (p *process) withstands(t *testing.T, a attack, addr string, dial func() *nodetest.Caller) {
	client := dial()
	wantLocks(client)
	before := p.memory()
	attackers := startAttack(t, a, addr)
	defer attackers.stop()
	peak := before
	poll.UntilNil(t, func() error {
		wantLocks(client)
		newcomer := dial()
		wantLocks(newcomer)
		newcomer.HangUp()
		peak = max(peak, p.memory())
		if got := attackers.disconnected.Load(); got < int64(a.disconnected) {
			return fmt.Errorf("%d hostile clients: got %d disconnects, want %d", a.clients, got, a.disconnected)
		}
		return nil
	})
	// The attackers have sent or requested far more than this.
	if grown := peak - before; grown > 100<<20 && !raceDetector {
		t.Errorf("the process grew by %d MB, want at most 100", grown>>20)
	}
	if lines := strings.Count(p.Log(), `"event":"`+a.event+`"`); lines < 1 || lines > 12 { // The budget is 10, plus 1 per minute.
		t.Errorf("got %d log lines with event %s, want 1 to 12", lines, a.event)
	}
}

// attackers are the connections of a running attack.
type attackers struct {
	conns   []net.Conn
	running sync.WaitGroup
	// disconnected counts the connections that the server closed.
	disconnected atomic.Int64
}

func startAttack(t *testing.T, a attack, addr string) *attackers {
	t.Helper()
	all := new(attackers)
	for range a.clients {
		conn, err := net.DialTimeout("tcp", addr, dialTimeout)
		if err != nil {
			t.Error(err)
			break
		}
		all.conns = append(all.conns, conn)
		all.running.Go(func() {
			if err := a.misuse(conn); err != nil && !errors.Is(err, net.ErrClosed) {
				all.disconnected.Add(1)
			}
		})
	}
	return all
}

func (all *attackers) stop() {
	closeAll(all.conns)
	all.running.Wait()
}

// memory returns the process's resident size in bytes, or 0 if it is unavailable.
func (p *process) memory() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		return 0
	}
	for lines := bufio.NewScanner(bytes.NewReader(status)); lines.Scan(); {
		var kilobytes int
		if _, err := fmt.Sscanf(lines.Text(), "VmRSS: %d kB", &kilobytes); err == nil {
			return kilobytes << 10
		}
	}
	return 0
}
